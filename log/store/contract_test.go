package store

import (
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// tearNextCommit runs step, and returns the disks that a power loss can leave during its first journal sync. The
// stride is shorter than any journal record, so every prefix of the records occurs.
func tearNextCommit(disk *vfs.PowerFS, fsys *vfs.ErrFS, step func()) (images []*vfs.PowerFS) {
	const stride = 24
	fsys.Hook(func(op vfs.Op, name string) error {
		if op != vfs.OpSync || path.Ext(name) != ".wal" || images != nil {
			return nil
		}
		for _, tail := range disk.Tails() {
			for at := tail.From; tail.Name == name && at < tail.End+stride; at += stride {
				if image, ok := disk.Torn(name, min(at, tail.End), false); ok {
					images = append(images, image)
				}
			}
		}
		return nil
	})
	step()
	fsys.Clear()
	return images
}

// The follower's old log is shorter or longer than the snapshot, and conflicts with it.
func TestInstallWithTornJournal(t *testing.T) {
	for variant, records := range []int{49, 5, 20} {
		source, from := uploadedSource(t, []kafkaproto.Offset{0, 0, 11}[variant])
		defer closeStore(t, source)
		x := mustExport(t, from)
		defer x.Close()
		disk, clk, cfg := vfs.PowerLoss(1), clock.NewManual(testStart), Config{SegmentBytes: 400}
		fsys := vfs.Inject(disk)
		s, l := replicaOf(t, fsys, clk, cfg)
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, records))
		noError(t, l.Flush())
		staged := must(take(l, x, nil))
		images := tearNextCommit(disk, fsys, func() { must(l.InstallSnapshot(x.Snapshot, staged)) })
		closeStore(t, s)
		outcomes := map[bool]int{}
		for _, image := range images {
			for range 2 { // the outcome must also survive a second power loss
				s, l := replicaOf(t, image, clk, cfg)
				installed := must(l.RaftStorage().FirstIndex()) > 1
				if outcomes[installed]++; installed {
					sameAsSource(t, l, from, x)
				} else if got := readAll(t, l, 0); len(got) != records || l.HighWatermark() != 0 {
					t.Fatalf("old log has %d of %d records, high watermark %d", len(got), records, l.HighWatermark())
				}
				image = image.Crash(vfs.PowerCrash)
				_ = s.Close()
			}
		}
		if len(outcomes) != 2 {
			t.Errorf("installed: %v, want both outcomes", outcomes)
		}
	}
}

// markedReplica has ten uncommitted records, and its journal holds a recovery point after them.
func markedReplica(t *testing.T, fsys vfs.FS, clk *clock.Manual) (*Store, *Log) {
	s, l := replicaOf(t, fsys, clk, Config{})
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 10))
	for range 3 {
		clk.Advance(commit.PointSyncDelay)
		s.StepSync()
	}
	return s, l
}

// Without a recovery point, recovery would take corruption of acknowledged records for a torn tail.
func TestTornTruncationKeepsRecoveryPoint(t *testing.T) {
	disk, clk := vfs.PowerLoss(1), clock.NewManual(testStart)
	fsys := vfs.Inject(disk)
	s, l := markedReplica(t, fsys, clk)
	defer closeStore(t, s)
	images := tearNextCommit(disk, fsys, func() { appendEntries(t, l, entriesFrom(l, 7, 2, 5, 0)) })
	if len(images) < 3 {
		t.Fatalf("%d torn journals", len(images))
	}
	for i, image := range images {
		noError(t, must(vfs.Create(image, l.mu.active.Path())).Close())
		after := openStore(t, steppedOptions(t, image))
		if err := after.Logs()[0].Offline(); !kafkaproto.IsCorrupt(err) {
			t.Errorf("journal %d: an emptied segment is reported as %v", i, err)
		}
		closeStore(t, after)
	}
}

// The committer reads one log's recovery point and then waits for another log's lock. Meanwhile the first log is
// truncated.
func TestStaleRecoveryPointIsNotWritten(t *testing.T) {
	disk, clk := vfs.PowerLoss(1), clock.NewManual(testStart)
	s, l := replicaOf(t, disk, clk, Config{})
	defer s.Close()
	busy := openLog(t, s, 2, Config{Strict: true})
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 10))
	appendTo(t, busy, values(1, "a"))
	s.StepSync()
	clk.Advance(commit.PointInterval)
	busy.mu.Lock()
	var round sync.WaitGroup
	round.Go(s.StepSync)
	for queued := true; queued; time.Sleep(time.Millisecond) { // synctest cannot wait for a mutex
		l.mu.Lock()
		queued = l.mu.markQueued
		l.mu.Unlock()
	}
	appendEntries(t, l, entriesFrom(l, 7, 2, 5, 0))
	busy.mu.Unlock()
	round.Wait()
	after, l := replicaOf(t, disk.Crash(vfs.KillCrash), clk, Config{})
	defer closeStore(t, after)
	if l.EndOffset() != 5 {
		t.Errorf("log ends at %d, want 5", l.EndOffset())
	}
}

// Entries can commit on other replicas' disks before they are synced here.
func TestWindowDoesNotPassUnsyncedEntries(t *testing.T) {
	for seed := range uint64(8) {
		disk, clk, cfg := vfs.PowerLoss(seed), clock.NewManual(testStart), Config{SegmentBytes: 400}
		s, l := replicaOf(t, disk, clk, cfg)
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 12))
		l.CommitEntries(13, 12)
		must(l.TrimWindow(13, 400))
		disk = disk.Crash(vfs.PowerCrash)
		_ = s.Close()
		s, l = replicaOf(t, disk, clk, cfg)
		if first, got := must(l.RaftStorage().FirstIndex()), len(readAll(t, l, 0)); first != 12 || got < 10 {
			t.Errorf("first index %d with %d records, want 12 with at least 10", first, got)
		}
		closeStore(t, s)
	}
}

// Retention can run after a restart while the broker still waits for metadata, before StartReplica.
func TestRetentionBeforeStartKeepsUncommittedEntries(t *testing.T) {
	fsys := vfs.PowerLoss(1)
	s, l := replicaOf(t, fsys, clock.NewManual(testStart), Config{})
	appendEntries(t, l, append(entriesFrom(l, 1, 1, 0, 3),
		Entry{Index: 5, Term: 1, Kind: EntryLogStart, Data: LogStartProposal(3)[1:]},
		Entry{Index: 6, Term: 1, Kind: EntryConfV2}))
	must(l.SaveHardState(journal.HardState{Term: 1, Commit: 5}))
	closeStore(t, s)
	s = openStore(t, steppedOptions(t, fsys))
	defer closeStore(t, s)
	s.retain()
	l = s.Logs()[0]
	noError(t, l.StartReplica(journal.ConfState{}))
	if st := l.RaftStorage(); must(st.FirstIndex()) != 6 || st.Applied() != 5 || l.Size() != 0 {
		t.Errorf("first index %d, applied %d, %d bytes; want 6, 5, 0", must(st.FirstIndex()), st.Applied(), l.Size())
	}
}

// Recovery drops a log start entry if a batch before it is lost, such as one appended during DeleteRecords.
func TestDeleteRecordsSurvivesConcurrentAppend(t *testing.T) {
	for seed := range uint64(8) {
		disk := vfs.PowerLoss(seed)
		s := openStore(t, steppedOptions(t, disk))
		l := openLog(t, s, 1, Config{})
		l.Commit(appendTo(t, l, values(1, "a", "b")).End)
		appendOnce := sync.OnceFunc(func() { must(l.Append(values(1, "c"), AppendOptions{})) })
		l.Observe(func(Event) { appendOnce() })
		noError(t, l.DeleteRecords(1))
		disk = disk.Crash(vfs.PowerCrash)
		_ = s.Close()
		s = openStore(t, steppedOptions(t, disk))
		if start := s.Logs()[0].StartOffset(); start != 1 {
			t.Errorf("seed %d: log starts at %d, want 1", seed, start)
		}
		closeStore(t, s)
	}
}

// Export runs outside the Raft group's lock. The test stops an append and a commit halfway.
func TestSnapshotIsConsistentDuringWrites(t *testing.T) {
	s, l := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), Config{})
	defer closeStore(t, s)
	appendEntries(t, l, append(entriesFrom(l, 1, 1, 0, 3),
		Entry{Index: 5, Term: 1, Kind: EntryLogStart, Data: LogStartProposal(2)[1:]}))
	l.raft.commit.Store(5) // CommitEntries has not moved the log start yet
	l.raft.ring.mu.Lock()  // the append stops between publishing its offset and its index
	var writers sync.WaitGroup
	writers.Go(func() { must(l.AppendEntries(entriesFrom(l, 5, 1, 3, 1)[1:])) })
	for l.EndOffset() == 3 {
		time.Sleep(time.Millisecond)
	}
	time.AfterFunc(10*time.Millisecond, l.raft.ring.mu.Unlock)
	x := mustExport(t, l)
	defer x.Close()
	writers.Wait()
	if m := x.Manifest; m.Index != 5 || m.LogStart != 2 || m.Next != 3 {
		t.Errorf("snapshot of index %d has offsets [%d, %d), want index 5 and [2, 3)", m.Index, m.LogStart, m.Next)
	}
}

func TestVoteBelongsToItsTerm(t *testing.T) {
	s, l := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), Config{})
	defer closeStore(t, s)
	must(l.SaveHardState(journal.HardState{Term: 1, Vote: 2}))
	appendEntries(t, l, entriesFrom(l, 1, 3, 0, 0))
	if hard, _, err := l.RaftStorage().InitialState(); err != nil || hard.Term != 3 || hard.Vote != 0 {
		t.Errorf("hard state %+v, %v; want term 3 without a vote", hard, err)
	}
}

func TestStopReplicaNeedsAppliedConfiguration(t *testing.T) {
	s := openStore(t, steppedOptions(t, vfs.Memory()))
	defer closeStore(t, s)
	l := openLog(t, s, 1, Config{})
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1}}))
	appendEntries(t, l, []Entry{{Index: 2, Term: 1, Kind: EntryConfV2}})
	l.CommitEntries(2, 0)
	if l.StopReplica() == nil {
		t.Error("the log became single-replica although a committed change may have added voters")
	}
}

func TestStopReplicaNeedsCommittedEntries(t *testing.T) {
	s := openStore(t, steppedOptions(t, vfs.Memory()))
	defer closeStore(t, s)
	l := openLog(t, s, 1, Config{})
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1}}))
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 1))
	if err := l.StopReplica(); err == nil || !strings.Contains(err.Error(), "committed") {
		t.Errorf("StopReplica with uncommitted entries returned %v", err)
	}
}
