package engine

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
)

// blockWrites fills all disks until the result is set, and leaves the leader with a batch that it cannot write.
func blockWrites(f *fabric, p *Partition) *atomic.Bool {
	var freed atomic.Bool
	for _, b := range f.brokers {
		b.fs.(*vfs.ErrFS).Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, ".log") && !freed.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		for _, other := range f.brokers {
			b.engine.BrokerFull(other.node, true)
		}
	}

	_, _ = p.Append(oneRecord("blocked"), AppendOptions{NowMs: testNow, All: true})
	return &freed
}

// A leader that cannot write applies its proposed log start early. If that deletes nothing, retention requests the same
// log start again.
func TestRetentionIsPacedWhileTheLeaderCannotWrite(t *testing.T) {
	const blockedSeconds = 16 * 60 // three retention checks

	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()

		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.RetentionAge = time.Minute
		f.open(spec)
		p := f.leader()
		mustCommit(t, p, "old")
		f.same(1, 2, 3)
		before, _ := p.log.RaftStorage().LastIndex()

		var attempts atomic.Int64
		p.log.GuardDeletion(func(upTo kafkaproto.Offset) kafkaproto.Offset {
			if attempts.Add(1) > blockedSeconds {
				return upTo // ends a busy loop, which would stop the clock
			}
			return 0
		})

		freed := blockWrites(f, p)
		time.Sleep(blockedSeconds * time.Second)
		if n := attempts.Load(); n == 0 || n > blockedSeconds {
			t.Errorf("%d attempts to delete in %d seconds", n, blockedSeconds)
		}

		p.log.GuardDeletion(nil)
		time.Sleep(2 * time.Second)
		if p.LogStart() != 1 {
			t.Errorf("the log starts at %d after the deletion became possible, want 1", p.LogStart())
		}

		freed.Store(true)
		time.Sleep(10 * time.Second)
		if after, _ := p.log.RaftStorage().LastIndex(); after != before+2 {
			t.Errorf("the log has %d new entries, want the batch and one log start", after-before)
		}
	})
}

func TestLeaderThatCannotWriteAppliesTheHighestLogStart(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		mustCommit(t, p, "second")
		f.same(1, 2, 3)
		end := p.HighWatermark()

		p.log.GuardDeletion(func(kafkaproto.Offset) kafkaproto.Offset { return 0 })
		defer blockWrites(f, p).Store(true)
		time.Sleep(time.Second)

		p.MoveLogStart(end)
		time.Sleep(time.Second)

		p.log.GuardDeletion(nil)
		p.MoveLogStart(end - 1)
		time.Sleep(2 * time.Second)
		if p.LogStart() != end {
			t.Errorf("the log starts at %d, want %d", p.LogStart(), end)
		}
	})
}

func TestLeaderThatCannotCommitProposesALogStartOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()

		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.RetentionAge = time.Minute
		f.open(spec)
		p := f.leader()
		mustCommit(t, p, "old")
		f.same(1, 2, 3)
		before, _ := p.log.RaftStorage().LastIndex()

		f.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool { return m.Type == raftdata.MsgApp })
		time.Sleep(16 * time.Minute) // three retention checks

		deleted := make(chan error, 1)
		go func() {
			_, err := p.DeleteRecords(1)
			deleted <- err
		}()
		time.Sleep(time.Second)
		if after, _ := p.log.RaftStorage().LastIndex(); after != before+1 || p.LogStart() != 0 {
			t.Errorf("the log has %d new entries and starts at %d, want one that is not committed", after-before, p.LogStart())
		}

		f.intercept(func(kafkaproto.NodeID, *raftdata.Message) bool { return false })
		if err := <-deleted; err != nil || p.LogStart() != 1 {
			t.Errorf("after the commit, DeleteRecords returns %v and the log starts at %d", err, p.LogStart())
		}

		// Only an entry that awaits its commit prevents another one.
		p.MoveLogStart(1)
		time.Sleep(time.Second)
		if after, _ := p.log.RaftStorage().LastIndex(); after != before+2 {
			t.Errorf("the log has %d new entries after a committed log start was repeated, want 2", after-before)
		}
	})
}
