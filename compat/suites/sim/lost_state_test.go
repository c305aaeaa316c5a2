package sim

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// TestLostState runs worlds in which two losses of state follow each other. All the usual invariants must hold.
func TestLostState(t *testing.T) {
	kinds := uint64(len(stateLosses))
	run := tier.Of(t, 2*kinds, firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			seed := 4*((n+1)*uint64(feature.Newest())-1) + n%4 // selects the newest feature level
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			w.loseState(stateLosses[n%kinds], stateLosses[n/kinds%kinds])
			w.Run(0)
			sum.Add(w.Stats)
		})
	}
	if sum.Acked == 0 {
		t.Error("no write was acknowledged")
	}
	if run.Amount >= kinds && sum.WALSaved == 0 {
		t.Error("no broker crashed after it had compressed its write-ahead log")
	}
	run.Report(t, "%+v", sum)
}

// TestOlderCopyBelowLevel5 checks that a broker that cannot rejoin automatically fails with advice, and that Raft does not panic.
func TestOlderCopyBelowLevel5(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 0)
	w := New(t, 0)
	defer w.close()
	victim, backup := w.brokers[len(w.brokers)-1], vfs.PowerLoss(0)
	victim.crash(vfs.KillCrash)
	if err := copyTree(backup, victim.disk, "/data"); err != nil {
		t.Fatal(err)
	}
	w.Heal()
	victim.crash(vfs.KillCrash)
	victim.disk = backup
	victim.start()
	w.await(func() bool { return victim.controller.Err() != nil })
	if err := victim.controller.Err(); !errors.Is(err, engine.ErrLostEntries) || !strings.Contains(err.Error(), "below feature level 5") {
		t.Fatalf("the broker reports %v", err)
	}
}

// TestSnapshotOfRunningBroker restores a copy that knows the broker's last start, so that only a leader can expose it.
func TestSnapshotOfRunningBroker(t *testing.T) {
	seed := 4 * (uint64(feature.Newest()) - 1)
	cryptotest.SetGlobalRandom(t, seed)
	w := New(t, seed)
	defer w.close()
	w.loseState() // gives every partition at least three replicas
	p := w.parts[0]
	nodes, _ := w.on(p)
	victim, backup := w.broker(nodes[1]), vfs.PowerLoss(seed)
	if victim == p.client.leader() {
		victim = w.broker(nodes[2])
	}
	old := victim.engine.ByID(p.id).Replica()
	if err := copyTree(backup, victim.disk, "/data"); err != nil {
		t.Fatal(err)
	}
	w.mood = Mood{Sync: 1000}
	for range 50 {
		p.client.step()
		w.disks()
		w.pass(10 * time.Millisecond)
	}
	w.Heal()
	victim.crash(vfs.KillCrash)
	victim.disk = backup
	w.Heal()
	w.check.final()
	w.check.bytes()
	if victim.engine.ByID(p.id).Replica() == old {
		t.Error("the replica was not replaced")
	}
}
