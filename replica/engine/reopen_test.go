package engine

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// restart ends a broker and starts it on the same files, as its controller finds it.
func (b *testBroker) restart() {
	b.engine.Close()
	if err := b.store.Close(); err != nil {
		b.f.t.Fatal(err)
	}
	b.start()
}

// TestOpenSoloInReplicatedForm: a broker that stops when it has the only replica left, and before the
// partition is back in its solo form, finds the replicated form on disk, and leads.
func TestOpenSoloInReplicatedForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		mustCommit(t, f.leader(), "on three")
		f.open(Spec{Replicas: on(1, 2, 3), Removing: on(2, 3)})
		wantPlaced(t, f, 1, on(1))
		f.brokers[0].restart()
		f.open(Spec{Replicas: on(1)})
		mustCommit(t, f.leader(2, 3), "on one")
		f.open(Spec{Replicas: on(1)})
		mustCommit(t, f.leader(2, 3), "still")
	})
}

// TestReplicaGivenAgain: a broker that hears at once that its replica was taken away and that it is given
// another one throws the first one away.
func TestReplicaGivenAgain(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.open(Spec{Replicas: on(1, 2, 3), Removing: on(3)})
		wantPlaced(t, f, 1, on(1, 2))
		next := append(on(1, 2), Replica{ID: 31, Node: 3})
		f.open(Spec{Replicas: next, Adding: next[2:]})
		wantPlaced(t, f, 1, next)
		mustCommit(t, f.leader(), "two")
		f.same(1, 2, 3)
	})
}

// leaders is a leader table in which a test notes what brokers would tell.
type leaders struct {
	mu    sync.Mutex
	node  kafkaproto.NodeID
	epoch kafkaproto.LeaderEpoch
	live  bool
}

func (*leaders) Gone(kafkaproto.NodeID) bool { return true }

func (l *leaders) LeaderOf(kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.node, l.epoch, l.live, l.epoch > 0
}

func (l *leaders) note(n kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch, live bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.node, l.epoch, l.live = n, epoch, live
}

// TestLeaderThatResigned: followers sleep only while their leader is known to lead. When it has resigned,
// and its broker lives, they elect another one as soon as they are told to.
func TestLeaderThatResigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		table := &leaders{}
		for _, b := range f.brokers {
			b.engine.SetLeaderTable(table)
			for _, other := range f.brokers {
				b.engine.BrokerUp(other.node)
			}
		}
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		mustCommit(t, p, "one")
		table.note(1, p.LeaderEpoch(), true)
		time.Sleep(10 * time.Second)
		for _, b := range f.brokers {
			if n := b.engine.Active(); n != 0 {
				t.Errorf("broker %d has %d active groups", b.node, n)
			}
		}
		f.isolate(1, true) // what it resigned for is not known here
		f.brokers[1].engine.Campaign(partitionID(1), p.LeaderEpoch())
		synctest.Wait()
		if f.at(2).Leadership().Leading {
			t.Error("a living leader was put aside")
		}
		table.note(1, p.LeaderEpoch(), false)
		began := time.Now()
		f.brokers[1].engine.Campaign(partitionID(1), p.LeaderEpoch())
		if q := f.leader(1); q != f.at(2) || time.Since(began) > 150*time.Millisecond {
			t.Errorf("who was told to campaign does not lead at once, but after %s", time.Since(began))
		}
		mustCommit(t, f.at(2), "two")
	})
}

// TestRoomAgain: writes go on once the leader's disk has room again, also when clients never stop trying.
func TestRoomAgain(t *testing.T) {
	t.Run("quiescent followers", func(t *testing.T) { roomAgain(t, (*fabric).allUp) })

	// These followers do not know that their leader is alive, so each write restarts its count of idle ticks.
	t.Run("followers with ticks", func(t *testing.T) {
		roomAgain(t, func(f *fabric) {
			f.brokers[0].engine.BrokerUp(2)
			f.brokers[0].engine.BrokerUp(3)
		})
	})
}

func roomAgain(t *testing.T, reportUp func(*fabric)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		disk := vfs.Inject(f.brokers[0].fs)
		f.brokers[0].fs = disk
		f.brokers[0].restart()
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		mustCommit(t, p, "one")
		reportUp(f) // a broker that reports its disk is up
		for _, other := range []kafkaproto.NodeID{2, 3} {
			f.brokers[0].engine.BrokerFull(other, true) // or one of them would lead
		}
		disk.SetBudget(0)
		for i := range 100 {
			if _, err := p.Append(oneRecord("full"), AppendOptions{}); err == nil && i > 1 {
				t.Fatal("a full disk takes writes")
			}
			time.Sleep(10 * time.Millisecond)
		}
		disk.SetBudget(1 << 30)
		for range 500 {
			time.Sleep(10 * time.Millisecond)
			if _, _ = p.Append(oneRecord("room"), AppendOptions{}); p.LogEnd() > 1 {
				f.brokers[0].engine.BrokerFull(2, false)
				mustCommit(t, p, "again")
				return
			}
		}
		t.Fatal("writes wait although there is room")
	})
}

// TestPlacedIsDurable: a move is told as done only when a restart of the leader finds it so: those who leave
// throw away what they have.
func TestPlacedIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		disk := vfs.Inject(f.brokers[0].fs)
		f.brokers[0].fs = disk
		f.brokers[0].restart()
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		wantPlaced(t, f, 1, on(1, 2, 3))
		free := make(chan struct{})
		// A sync can begin during the round that applies the change, before Members shows it. The lock waits for that round.
		applied := func() bool {
			r := p.rep.Load()
			r.mu.Lock()
			defer r.mu.Unlock()
			return len(r.g.Conf().Voters) == 2
		}
		disk.Hook(func(op vfs.Op, _ string) error {
			if op&(vfs.OpSync|vfs.OpSyncFS) != 0 && applied() {
				<-free
			}
			return nil
		})
		f.open(Spec{Replicas: on(1, 2, 3), Removing: on(3)})
		time.Sleep(3 * time.Second)
		if n := len(p.Members().Voters); n != 2 {
			t.Errorf("%d voters", n)
		}
		f.mu.Lock()
		if n := len(f.brokers[0].placed); n != 1 {
			t.Errorf("placed was told %d times: %v", n, f.brokers[0].placed)
		}
		f.mu.Unlock()
		close(free)
		wantPlaced(t, f, 1, on(1, 2))
	})
}

// TestMoveWakes: a partition in which nothing happens begins its move when it is told of it.
func TestMoveWakes(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.allUp()
		time.Sleep(10 * time.Second)
		if n := f.brokers[0].engine.Active(); n != 0 {
			t.Fatalf("%d groups get ticks", n)
		}
		f.open(Spec{Replicas: on(1, 2, 3), Removing: on(2, 3)})
		wantPlaced(t, f, 1, on(1))
	})
}

// TestToSoloWithFullDisk: what waits for room is not forgotten when the partition would go back to its solo
// form, and nobody is told that another's record is his.
func TestToSoloWithFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		disk := vfs.Inject(f.brokers[0].fs)
		f.brokers[0].fs = disk
		f.brokers[0].restart()
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		mustCommit(t, p, "one")
		f.open(Spec{Replicas: on(1, 2, 3), Removing: on(2, 3)})
		wantPlaced(t, f, 1, on(1))
		disk.SetBudget(0)
		a, fate := appendOne(t, p, "waits for room")
		f.open(Spec{Replicas: on(1)})
		disk.SetBudget(1 << 30)
		mustCommitSoon(t, p, "another")
		if err := fateOf(fate); err == nil && !strings.Contains(f.segments(1), "waits for room") {
			t.Errorf("offset %d is told to be committed, and is not there", a.BaseOffset)
		}
	})
}

// mustCommitSoon appends until that succeeds.
func mustCommitSoon(t *testing.T, p *Partition, value string) {
	t.Helper()
	for range 100 {
		if a, err := p.Append(oneRecord(value), AppendOptions{}); err == nil {
			fate := make(chan error, 1)
			p.WhenCommitted(a.End, func(err error) { fate <- err })
			if err := <-fate; err != nil {
				t.Fatal(err)
			}
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("%q is not taken", value)
}

// TestDirectoryOfEarlierReplica: what a replica had that was taken away is no part of the one that its broker
// is given later, also when the broker was down meanwhile.
func TestDirectoryOfEarlierReplica(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		f.isolate(3, true)
		f.brokers[2].restart()
		next := append(on(1, 2), Replica{ID: 31, Node: 3})
		s := Spec{ID: partitionID(1), TP: partitionName(1), Replicas: next, Adding: next[2:], First: []uint64{10, 20, 30}}
		s.Config.Strict = true
		if err := f.brokers[2].engine.Open(s); err != nil {
			t.Fatal(err)
		}
		if end := f.at(3).LogEnd(); end != 0 {
			t.Errorf("the new replica begins with %d records of the old one", end)
		}
	})
}
