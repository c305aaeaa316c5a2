package group

import (
	"errors"
	"path"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// The two other votes are a majority. A candidate elected before its own sync could lose power, forget the term,
// and be elected in the same term again with a different log.
func TestCandidateSyncsBeforeItLeads(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	one := w.member(1)
	w.must(one.group.Campaign())
	for range 10 {
		w.exchange(w.member(2), w.member(3))
	}
	if !one.group.Standing() {
		t.Fatalf("role before the term is durable: %+v, want a candidate", one.group.Role())
	}
	w.settle()
	if !one.group.Role().Ready {
		t.Fatalf("role after the sync: %+v, want the leader", one.group.Role())
	}
}

// A replica whose segments have no space can win an election while it cannot drop its blocked writes. It must remember
// that term, also after those writes are retried.
func TestBlockedCandidateStoresItsTerm(t *testing.T) {
	for _, retry := range []bool{false, true} {
		w := newWorld(t, 1, 3)
		t.Cleanup(w.close)
		full := w.member(3)
		w.elect(w.member(1))
		full.full.Add(vfs.Rule{Op: vfs.OpWrite, Glob: "*.log", Times: -1, Err: syscall.ENOSPC})
		w.propose(w.member(1))
		w.settle()
		full.group.confAt = notSaved - 1 // a write that is never durable prevents the drop
		w.member(1).group.Yield(full.id)
		w.settle()
		role := full.group.Role()
		if retry {
			full.full.Clear()
			full.clock.Advance(time.Minute)
			full.store.Step()
			full.group.RetryBlocked()
			w.must(full.group.Blocked())
		}
		w.crash(full, vfs.KillCrash)
		if got := full.group.Role().Term; !role.Leading || got != role.Term {
			t.Errorf("role %+v before the crash, term %d after it", role, got)
		}
	}
}

// snapshotFor stages the leader's log on a follower and returns the message that announces it.
func (w *world) snapshotFor(leader, follower *member) (raftdata.Message, *store.Staging) {
	x, err := leader.log.Export()
	w.must(err)
	defer x.Close()
	staged, err := follower.log.Stage(&x.Manifest)
	w.must(err)
	for i, seg := range x.Manifest.Segments {
		data := make([]byte, seg.Size)
		_, err := x.ReadAt(i, data, 0)
		w.must(errors.Join(err, staged.Write(i, data)))
	}
	w.must(staged.Finish())
	return raftdata.Message{Type: raftdata.MsgSnap, From: leader.id, To: follower.id, Term: leader.group.Role().Term,
		Snapshot: &x.Snapshot}, staged
}

// laggingWorld has a leader in term 2 with one committed record, and a follower that has received nothing.
func laggingWorld(t *testing.T) (w *world, leader, follower *member) {
	w = newWorld(t, 1, 3)
	t.Cleanup(w.close)
	w.isolate(3)
	w.elect(w.member(1))
	w.crash(w.member(1), vfs.KillCrash)
	w.elect(w.member(1))
	w.propose(w.member(1))
	w.settle()
	return w, w.member(1), w.member(3)
}

// A snapshot carries a commit index that was reached in the sender's term. A replica that kept it and forgot
// that term would report those entries as matching to a leader of an earlier term.
func TestTermIsWrittenBeforeLog(t *testing.T) {
	w, leader, follower := laggingWorld(t)
	m, staged := w.snapshotFor(leader, follower)
	m.Term = 7
	w.must(follower.group.StepSnapshot(m, staged))
	follower.full.Add(vfs.Rule{Op: vfs.OpRename, Times: -1, Err: vfs.ErrCrashed})
	w.flush(follower)
	w.crash(follower, vfs.PowerCrash)
	if g := follower.group; g.Commit() != m.Snapshot.Metadata.Index || g.Role().Term != 7 {
		t.Errorf("commit index %d in term %d, want %d in term 7", g.Commit(), g.Role().Term, m.Snapshot.Metadata.Index)
	}
}

// The hard state is written before a conflicting tail is truncated, so it must not mark that tail as committed.
func TestCommitIndexDoesNotCoverConflictingTail(t *testing.T) {
	w, deposed, _ := laggingWorld(t)
	commit := deposed.group.Commit()
	w.propose(deposed)
	w.must(deposed.group.Step(&transport.Message{Raft: raftdata.Message{Type: raftdata.MsgApp, From: 2, To: 1, Term: 3,
		Index: commit, LogTerm: 2, Commit: commit + 1, Entries: []raftdata.Entry{{Index: commit + 1, Term: 3}}}}))
	deposed.full.Add(vfs.Rule{Op: vfs.OpWrite, Glob: "*.wal", Nth: 2, Err: syscall.ENOSPC})
	w.flush(deposed)
	w.crash(deposed, vfs.KillCrash)
	if g := deposed.group; g.Role().Term != 3 || g.Commit() > commit {
		t.Errorf("commit index %d in term %d, want at most %d in term 3", g.Commit(), g.Role().Term, commit)
	}
}

// One storage message holds a snapshot and the entry after it, and the disk fills up between the two.
func TestRetryAfterSnapshotIsInstalled(t *testing.T) {
	w, leader, follower := laggingWorld(t)
	w.must(follower.group.StepSnapshot(w.snapshotFor(leader, follower)))
	w.propose(leader)
	app := &w.net[0]
	w.must(app.load())
	forFollower := app.msg
	forFollower.Raft.To = follower.id
	w.must(follower.group.Step(&forFollower))
	follower.full.Hook(func(op vfs.Op, name string) error {
		if op == vfs.OpWrite && path.Ext(name) != ".wal" {
			return syscall.ENOSPC
		}
		return nil
	})
	w.flush(follower)
	if follower.group.Blocked() == nil || follower.log.EndOffset() != 1 {
		t.Fatalf("log ends at %d, blocked by %v; want only the snapshot", follower.log.EndOffset(), follower.group.Blocked())
	}
	follower.full.Clear()
	follower.clock.Advance(time.Minute)
	follower.store.Step()
	w.heal()
	w.check()
}

// The files are exported after the message was sent, and the sender may have been elected again since.
func TestSnapshotFromLaterTermIsRejected(t *testing.T) {
	w, leader, follower := laggingWorld(t)
	m, staged := w.snapshotFor(leader, follower)
	m.Term--
	if follower.group.StepSnapshot(m, staged) == nil {
		t.Fatal("a message of term 1 delivered entries of term 2")
	}
	w.must(follower.group.StepSnapshot(w.snapshotFor(leader, follower)))
	w.heal()
	w.check()
}

// The leader takes a shipped snapshot for installed, and sends another only once the follower responds again.
func TestRejectedSnapshotStillReplacesBlockedEntries(t *testing.T) {
	for _, isShipped := range []bool{false, true} {
		w := newWorld(t, 1, 3)
		t.Cleanup(w.close)
		leader, full := w.member(1), w.member(3)
		w.elect(leader)
		full.full.Add(vfs.Rule{Op: vfs.OpWrite, Glob: "*.log", Times: -1, Err: syscall.ENOSPC})
		w.propose(leader)
		w.settle()

		if isShipped {
			full.full.Clear()
			saved := full.group.confAt
			full.group.confAt = notSaved - 1 // a write that is not durable yet prevents the drop
			if full.group.StepSnapshot(w.snapshotFor(leader, full)) == nil {
				t.Fatal("a snapshot passed the blocked entries")
			}
			full.group.confAt = saved
		}
		full.group.Tick()
		if isDropped := full.group.Blocked() == nil; isDropped != isShipped {
			t.Errorf("shipped: %t; the blocked entries are dropped: %t", isShipped, isDropped)
		}
	}
}
