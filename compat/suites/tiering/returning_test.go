package tiering

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// A follower that was killed does not know which of its records are committed, and only the whole of a corrupt object can be replaced.
// If its own manifest still exists, that has no mark.
func TestReturningReplicaRepairsAnObject(t *testing.T) {
	for name, c := range map[string]returning{
		"stopped":      {},
		"killed":       {killed: true},
		"old-manifest": {killed: true, deleteDelay: "900000"},
	} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, c.run) })
	}
}

// The replica cannot tell without the manifest whether it has the only copy of some records, so it keeps its log.
func TestReturningReplicaWaitsForTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := site.NewStore(t)
		r := startOn(t, 3, "", store.Settings()...)
		u := r.newUploaded("t", "-c remote.storage.enable=true -c local.retention.ms=60000")
		leader := slices.Index(r.Brokers, r.Leader("t")) + 1
		away := leader%3 + 1
		u.write(100, 1)
		time.Sleep(time.Second)
		r.Stop(away)
		u.write(10, 1)
		time.Sleep(time.Minute)
		r.awaitEvicted("t")

		store.Fail()
		r.Start(away)
		r.Logs(away, "does not catch up")
		u.write(10, 1)
		r.Brokers[away%3].Kill()
		r.Poll("health to name the stalled partition", func() bool {
			return slices.ContainsFunc(r.Health(), func(f site.Finding) bool { return f.Kind == "no_quorum" && slices.Contains(f.Partitions, "t/0") })
		})
		if len(r.Files(away, "t-0/00000000000000000000.log")) == 0 {
			t.Error("the replica has given up its records without the manifest")
		}

		store.Heal()
		u.write(10, 1)
		if start := u.readsToEnd(); start != 0 {
			t.Errorf("the log starts at %d", start)
		}
	})
}

type returning struct {
	killed      bool // and its object is corrupt instead of missing, and the partition has a new leader
	deleteDelay string
}

func (c returning) run(t *testing.T) {
	r := start(t, 3, "sluice.remote.delete.delay.ms="+cmp.Or(c.deleteDelay, "2000"))
	u := r.newUploaded("t", "-c remote.storage.enable=true -c local.retention.ms=60000")
	away := (slices.Index(r.Brokers, r.Leader("t"))+1)%3 + 1
	u.write(100, 1)
	time.Sleep(10 * time.Millisecond)
	if c.killed && c.deleteDelay == "" {
		r.Brokers[away-1].Kill()
	}
	r.awaitUploadedTo("t", 100)
	lost := r.newestManifest(u.prefix).Objects
	if time.Sleep(time.Second); c.killed {
		r.Brokers[away-1].Kill()
	} else {
		r.Stop(away)
	}
	if len(r.Files(away, "t-0/00000000000000000000.log")) == 0 {
		t.Fatal("the follower has evicted its records")
	}
	u.write(10, 1)
	time.Sleep(time.Minute)
	r.awaitEvicted("t")
	if c.killed { // A new leader does not know the follower's log, so its heartbeats commit nothing there.
		leader := r.Leader("t")
		leader.Kill()
		leader.Restart()
		r.Leader("t")
	}
	for _, o := range lost {
		if name := filepath.Join(r.dir, u.prefix.DataKey(o.Name)); c.killed {
			r.Corrupt(name, 70)
		} else {
			r.Must(os.Remove(name))
		}
	}
	r.Poll("the mark in the manifest", func() bool {
		r.Try("remote verify")
		m, _, err := remote.NewestManifest(t.Context(), u.store, u.prefix)
		return err == nil && slices.ContainsFunc(m.Objects, bucket.Object.MarkedBad)
	})
	r.Start(away)
	r.Healthy()
	r.Await("checked", "remote verify")
	if start := u.readsToEnd(); start != 0 {
		t.Errorf("the log starts at %d", start)
	}
}
