package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const testReserve = 8 << 20

// onThreeWithReserve runs a test on a partition that broker 1 leads, with ten records on each replica.
func onThreeWithReserve(t *testing.T, tiering store.Tiering, test func(*testing.T, *fabric, *Partition)) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFabric(t, 3)
		defer f.close()
		for _, b := range f.brokers {
			b.reserve = testReserve
			b.restart()
		}
		f.allUp()
		s := Spec{Replicas: on(1, 2, 3)}
		s.Config.Tiering = tiering
		f.open(s)
		p := f.leader(2, 3)
		for range 10 {
			mustCommit(t, p, "before")
		}
		f.same(1, 2, 3)
		test(t, f, p)
	})
}

// fill leaves a broker's disk just too full for a leader's records. Its peers do not know that before reportFull.
func (f *fabric) fill(n kafkaproto.NodeID) {
	f.brokers[n-1].fs.(*vfs.ErrFS).SetBudget(testReserve/2 - 1)
	time.Sleep(12 * time.Second)
}

func (f *fabric) reportFull(nodes ...kafkaproto.NodeID) {
	for _, b := range f.brokers {
		for _, n := range nodes {
			b.engine.BrokerFull(n, true)
		}
	}
	time.Sleep(10 * time.Second)
	synctest.Wait()
}

func TestOverfullReplicaIsDiscardedOnceItsRecordsAreUploaded(t *testing.T) {
	onThreeWithReserve(t, store.Tiering{Enabled: true}, func(t *testing.T, f *fabric, p *Partition) {
		full, epoch := f.at(3), p.LeaderEpoch()
		upload := func(end kafkaproto.Offset) {
			if _, done := commitUpload(p, uint64(epoch), end); <-done != nil {
				t.Fatal("the pointer has not committed")
			}
			time.Sleep(time.Second)
		}
		f.fill(3)
		if _, overfull := full.Overfull(); overfull || full.Discard(epoch, 10) {
			t.Fatal("a replica that is in sync is overfull")
		}
		mustCommit(t, p, "missing on broker 3")
		f.reportFull(3)
		end, overfull := full.Overfull()
		if !overfull || end != 10 {
			t.Fatalf("overfull: %t, with the end %d", overfull, end)
		}
		if upload(9); p.CheckDiscard(full.Replica(), epoch, end) == nil {
			t.Error("the leader gives up a copy of a record that is not uploaded")
		}
		if upload(11); p.CheckDiscard(f.at(2).Replica(), epoch, end) == nil || p.CheckDiscard(full.Replica(), epoch+1, end) == nil {
			t.Error("the leader gives up a member of the majority, or responds for another epoch")
		}
		p.log.DoubtRemote(true)
		if p.CheckDiscard(full.Replica(), epoch, end) == nil {
			t.Error("the leader gives up a replica while it doubts the objects")
		}
		p.log.DoubtRemote(false)
		f.brokers[0].engine.BrokerDown(2)
		if p.CheckDiscard(full.Replica(), epoch, end) == nil {
			t.Error("the leader gives up a replica while the other follower is down")
		}
		f.allUp()
		if err := p.CheckDiscard(full.Replica(), epoch, end); err != nil {
			t.Fatal(err)
		}
		if full.Discard(epoch+1, end) || full.Discard(epoch, end-1) || !full.Discard(epoch, end) || !full.Damaged() {
			t.Errorf("the replica is offline because of %v", full.log.Offline())
		}
	})
}
