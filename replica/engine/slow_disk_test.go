package engine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/group"
)

// slowSyncs makes each sync on the given brokers take between half of limit and limit, until restore is called.
func (f *fabric) slowSyncs(limit time.Duration, nodes ...kafkaproto.NodeID) (restore func()) {
	var over atomic.Bool
	for _, n := range nodes {
		var syncs atomic.Uint64
		f.brokers[n-1].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
			if op&(vfs.OpSync|vfs.OpSyncFS) != 0 && !over.Load() {
				random := rand.New(rand.NewPCG(uint64(n), syncs.Add(1)))
				time.Sleep(limit - time.Duration(random.Int64N(int64(limit/2))))
			}
			return nil
		})
	}
	return func() {
		time.Sleep(limit)
		over.Store(true)
		time.Sleep(limit)
	}
}

// leaderWithin waits for a ready leader on a broker other than except.
func (f *fabric) leaderWithin(limit time.Duration, except kafkaproto.NodeID) *Partition {
	f.t.Helper()
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(tickEvery) {
		for _, b := range f.brokers {
			if p := b.engine.ByID(partitionID(1)); p != nil && p.Leadership().Ready && b.node != except {
				return p
			}
		}
	}
	f.t.Fatalf("no leader within %s", limit)
	return nil
}

// TestElectionBelowStallLimit fails a leader, with slow syncs on voters that the next leader needs.
func TestElectionBelowStallLimit(t *testing.T) {
	for _, c := range []struct {
		voters, failed, slow []kafkaproto.NodeID
	}{
		{voters: []kafkaproto.NodeID{1, 2, 3}, failed: []kafkaproto.NodeID{1}, slow: []kafkaproto.NodeID{2}},
		{voters: []kafkaproto.NodeID{1, 2, 3}, failed: []kafkaproto.NodeID{1}, slow: []kafkaproto.NodeID{3}},
		{voters: []kafkaproto.NodeID{1, 2, 3}, failed: []kafkaproto.NodeID{1}, slow: []kafkaproto.NodeID{2, 3}},
		{voters: []kafkaproto.NodeID{1, 2, 3, 4, 5}, failed: []kafkaproto.NodeID{1}, slow: []kafkaproto.NodeID{4, 5}},
		{voters: []kafkaproto.NodeID{1, 2, 3, 4, 5}, failed: []kafkaproto.NodeID{1, 2}, slow: []kafkaproto.NodeID{5}},
		{voters: []kafkaproto.NodeID{1, 2, 3, 4, 5}, failed: []kafkaproto.NodeID{1}, slow: []kafkaproto.NodeID{2, 3, 4, 5}},
	} {
		for _, limit := range []time.Duration{1500 * time.Millisecond, 5 * time.Second} {
			t.Run(fmt.Sprint(c, limit), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFabric(t, len(c.voters))
					defer f.close()
					f.allUp()
					f.open(Spec{Replicas: on(c.voters...)})
					mustCommit(t, f.leader(), "one")
					f.same(c.voters...)
					epoch := f.at(1).LeaderEpoch()
					defer f.slowSyncs(limit, c.slow...)()
					for _, n := range c.failed {
						f.isolate(n, true)
						for _, b := range f.brokers {
							b.engine.BrokerDown(n)
						}
					}
					for _, b := range f.brokers[len(c.failed):] {
						b.engine.Campaign(partitionID(1), epoch)
						time.Sleep(75 * time.Millisecond)
					}
					f.keepsLeading(f.leaderWithin(12*limit, 1))
				})
			})
		}
	}
}

// keepsLeading requires that a leader commits several records in its current term.
func (f *fabric) keepsLeading(p *Partition) {
	f.t.Helper()
	epoch := p.LeaderEpoch()
	time.Sleep(30 * time.Second) // a batch would wait for the no-op's sync under a mutex, which stops virtual time
	for range 3 {
		mustCommit(f.t, p, "more")
		time.Sleep(2 * time.Second)
	}
	if lead := p.Leadership(); !lead.Ready || lead.Epoch != epoch {
		f.t.Errorf("the leader of epoch %d is now %+v", epoch, lead)
	}
}

// TestFirstElectionBelowStallLimit covers new partitions, and the managed group that holds a new cluster's metadata.
func TestFirstElectionBelowStallLimit(t *testing.T) {
	for _, spec := range []Spec{{Replicas: on(1, 2)}, {Replicas: on(1, 2, 3)}, {Replicas: on(1, 2, 3), Managed: true}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFabric(t, 3)
			defer f.close()
			f.allUp()
			for _, b := range f.brokers {
				b.engine.SetLeaderRebalance(false)
			}
			f.delay.Store(int64(time.Millisecond))
			f.open(spec)
			defer f.slowSyncs(5*time.Second, 1, 2, 3)()
			f.keepsLeading(f.leaderWithin(time.Minute, noNode))
		})
	}
}

// TestTransferToSlowDisk checks that the old leader accepts no record while its successor syncs the new term. Such a
// record would make the successor lose the election.
func TestTransferToSlowDisk(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		f.same(1, 2, 3)
		defer f.slowSyncs(5*time.Second, 2)()
		elected := make(chan error, 1)
		go func() { elected <- f.brokers[0].engine.Elect(context.Background(), []Election{{partitionID(1), 2}})[0] }()
		for time.Sleep(tickEvery); len(elected) == 0; time.Sleep(tickEvery) {
			if _, err := p.Append(oneRecord("x"), AppendOptions{NowMs: testNow}); err == nil {
				t.Fatal("the old leader accepted a record during the transfer")
			}
		}
		if err := <-elected; err != nil || !f.at(2).Leadership().Leading {
			t.Errorf("the transfer returned %v, and broker 2 has %+v", err, f.at(2).Leadership())
		}
	})
}

// TestBlockedLeader holds a leader's lock, as a write that waits for a sync does.
func TestBlockedLeader(t *testing.T) {
	for _, c := range []struct {
		syncTime, blocked time.Duration
		replaced          bool
	}{
		{5 * time.Second, 10 * time.Second, false},
		{time.Second, 10 * time.Second, true},
		{time.Millisecond, 4 * time.Second, true},
	} {
		onThree(t, func(t *testing.T, f *fabric, p *Partition) {
			f.same(1, 2, 3)
			e, epoch := f.brokers[0].engine, p.LeaderEpoch()
			e.DiskSynced(c.syncTime)
			r := e.group(partitionID(1))
			r.mu.Lock()
			time.Sleep(c.blocked)
			replaced := f.at(2).LeaderEpoch() > epoch
			r.mu.Unlock()
			if replaced != c.replaced {
				t.Errorf("%+v: replaced is %t", c, replaced)
			}
		})
	}
}

// fabricLeaders is the leader table of a test's brokers.
type fabricLeaders struct{ f *fabric }

func (l fabricLeaders) LeaderOf(id kafkaproto.PartitionID) (node kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch, live, known bool) {
	for _, b := range l.f.brokers {
		if lead := b.engine.ByID(id).Leadership(); lead.Ready && lead.Epoch > epoch {
			node, epoch = b.node, lead.Epoch
		}
	}
	return node, epoch, epoch > 0, epoch > 0
}

// TestBlockedLeaderResigns checks that a broker stops serving a partition whose group cannot hear of its successor.
// It gives up on waiting clients only when the disk is the cause.
func TestBlockedLeaderResigns(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		e := f.brokers[0].engine
		e.SetLeaderTable(fabricLeaders{f})
		var woken atomic.Bool
		w := NewWatcher(func() { woken.Store(true) })
		p.Watch(w)
		defer p.Unwatch(w)
		r := e.group(partitionID(1))
		r.mu.Lock()
		next := f.leader(1)
		time.Sleep(time.Second)
		if e.Get(p.tp.Topic, p.tp.Partition) != nil || !p.Stalled() || !woken.Load() || f.brokers[0].stranded.Load() != 0 {
			t.Errorf("leadership %+v, watcher woken: %t, %d calls of OnStranded", p.Leadership(), woken.Load(), f.brokers[0].stranded.Load())
		}
		e.DiskStalled(true)
		time.Sleep(time.Second)
		if n := f.brokers[0].stranded.Load(); n != 1 {
			t.Errorf("%d calls of OnStranded after the disk stalled", n)
		}
		e.DiskStalled(false)
		r.mu.Unlock()
		mustCommit(t, next, "two")
		f.same(1, 2, 3)
		if lead := p.Leadership(); lead.Leader != next.Leadership().Leader || p.Stalled() {
			t.Errorf("after the write the old leader has %+v", lead)
		}
	})
}

// TestStalledLeaderIsReplaced checks that followers elect a successor although the leader, which counts as down, keeps
// sending them entries.
func TestStalledLeaderIsReplaced(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		for _, b := range f.brokers[1:] {
			b.engine.BrokerStalled(1)
			b.engine.BrokerDown(1)
		}
		for range 60 {
			_, _ = p.Append(oneRecord("x"), AppendOptions{NowMs: testNow}) // rejected once it is deposed
			time.Sleep(tickEvery)
		}
		if !f.at(2).Leadership().Ready && !f.at(3).Leadership().Ready {
			t.Errorf("broker 2 has %+v", f.at(2).Leadership())
		}
	})
}

// TestTransferToStalledDisk checks that a leader gives up a transfer once its successor's disk counts as stalled.
func TestTransferToStalledDisk(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		f.same(1, 2, 3)
		hung := make(chan struct{})
		defer close(hung)
		f.brokers[1].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
			if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
				<-hung
			}
			return nil
		})
		f.brokers[0].engine.Transfer(partitionID(1), 2)
		time.Sleep(5 * time.Second)
		for _, n := range []int{0, 2} {
			f.brokers[n].engine.BrokerStalled(2)
			f.brokers[n].engine.BrokerDown(2)
		}
		time.Sleep(2 * time.Second)
		mustCommit(t, p, "two")
	})
}

// markLeftSlowDisk does to broker 1 what a transfer from a slow disk does.
func (f *fabric) markLeftSlowDisk() {
	r := f.at(1).rep.Load()
	r.do(func(*group.Group) { r.setLeftSlowDisk(true) })
	synctest.Wait()
}

func TestReassignmentDoesNotBlameADiskThatWasSlow(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		for _, b := range f.brokers {
			b.engine.SetLeaderRebalance(false)
		}

		e := f.brokers[0].engine
		if err := e.Elect(t.Context(), []Election{{Partition: partitionID(1), To: 2}})[0]; err != nil {
			t.Fatal(err)
		}
		f.markLeftSlowDisk()
		if !e.LostLeadershipToDisk() {
			t.Error("the preferred leader does not report its loss")
		}

		f.open(Spec{Replicas: on(2, 1, 3)})
		f.open(Spec{Replicas: on(1, 2, 3)})
		if e.LostLeadershipToDisk() {
			t.Error("the loss is reported again after two reassignments")
		}

		f.open(Spec{Replicas: on(2, 1, 3)})
		f.markLeftSlowDisk()
		f.open(Spec{Replicas: on(1, 2, 3)})
		if e.LostLeadershipToDisk() {
			t.Error("a loss is reported from before the broker was the preferred leader")
		}
	})
}

func TestFailedTransferDoesNotBlameTheDiskLater(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.allUp()
		f.same(1, 2, 3)
		e := f.brokers[0].engine
		e.noteSlowDisk()
		f.markLeftSlowDisk()

		time.Sleep(2 * slowTicks * tickEvery)
		if e.group(partitionID(1)).leftSlowDisk.Load() {
			t.Error("an idle leader has kept the mark, and would blame its disk for the next election")
		}
	})
}

func (fabricLeaders) Gone(kafkaproto.NodeID) bool { return true }
