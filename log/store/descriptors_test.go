package store

import (
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// exhaustDescriptors makes every call that opens a file fail for a second of synctest time.
func exhaustDescriptors(fsys *vfs.ErrFS) {
	until := time.Now().Add(time.Second)
	fsys.Hook(func(op vfs.Op, _ string) error {
		if op&(vfs.OpOpen|vfs.OpCreate|vfs.OpSyncDir|vfs.OpReadDir) != 0 && time.Now().Before(until) {
			return syscall.EMFILE
		}
		return nil
	})
}

func TestFailedOpenIsNotFailedSync(t *testing.T) {
	for _, syncFS := range []bool{true, false} {
		t.Run(fmt.Sprint("syncfs=", syncFS), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.PowerLoss(1)
				fsys := withoutSyncFS(disk)
				if syncFS {
					fsys.Clear()
				}
				o := steppedOptions(t, fsys)
				o.Clock = clock.System
				s := openStore(t, o)
				defer s.Close()
				l := openLog(t, s, 1, Config{Strict: true, SegmentBytes: 100})
				appendTo(t, l, values(1, "a"))
				appendTo(t, l, values(1, "b")) // rolls, so the directory needs a sync
				exhaustDescriptors(fsys)
				appendTo(t, l, values(1, "c")) // cannot roll
				began := time.Now()
				noError(t, l.Flush())
				if waited := time.Since(began); (waited == 0) != syncFS {
					t.Errorf("the sync waited %v for a descriptor", waited)
				}
				o.FS = disk.Crash(vfs.PowerCrash)
				after := openStore(t, o)
				defer closeStore(t, after)
				wantValues(t, readAll(t, openLog(t, after, 1, Config{}), 0), 0, []string{"a", "b", "c"})
			})
		})
	}
}

func TestReplicaSurvivesDescriptorShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := withoutSyncFS(vfs.Memory())
		o := steppedOptions(t, fsys)
		o.Clock, o.MaxOpenFiles = clock.System, 1
		s := openStore(t, o)
		defer s.Close()
		l := must(s.OpenLog(testID(1), testTP(1), Config{SegmentBytes: 100}))
		noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 6))
		l.CommitEntries(5, 4)
		s.Step()
		l.raft.ring.clear()
		exhaustDescriptors(fsys)
		if ents, err := l.RaftStorage().Entries(1, 8, 1<<20); len(ents) != 7 {
			t.Fatalf("read %d entries, want 7: %v", len(ents), err)
		}
		exhaustDescriptors(fsys)
		appendEntries(t, l, entriesFrom(l, 6, 2, 4, 1)) // truncates
		noError(t, l.Flush())
	})
}

// descriptorCounter fails the test when more than limit files are open.
type descriptorCounter struct {
	vfs.FS
	t     *testing.T
	limit int64
	open  atomic.Int64
}

type countedDescriptor struct {
	vfs.File
	open *atomic.Int64
}

func (c *descriptorCounter) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if n := c.open.Add(1); n > c.limit && !c.t.Failed() {
		c.t.Errorf("%d files are open with %s, limit is %d", n, name, c.limit)
	}
	return countedDescriptor{f, &c.open}, nil
}

func (f countedDescriptor) Close() error {
	f.open.Add(-1)
	return f.File.Close()
}

func TestRollsStayWithinOpenFileLimit(t *testing.T) {
	const logs, maxOpen, transient = 60, 128, 4
	o := steppedOptions(t, &descriptorCounter{FS: vfs.Memory(), t: t, limit: logs + maxOpen + transient})
	o.MaxOpenFiles = maxOpen
	s := openStore(t, o)
	defer closeStore(t, s)
	want := []string{"a", "b", "c", "d", "e"}
	for n := range byte(logs) { // the janitor does not run
		l := openLog(t, s, n, Config{SegmentBytes: 100})
		for _, v := range want {
			l.Commit(appendTo(t, l, values(1, v)).End)
		}
	}
	for _, l := range s.Logs() {
		wantValues(t, readAll(t, l, 0), 0, want)
		s.janitor.pass()
		before := l.Segments()
		l.Commit(appendTo(t, l, values(1, "f")).End)
		if l.Segments() != before+1 {
			t.Fatalf("%s does not roll after the backlog has drained", l.tp)
		}
	}
}

func TestUncommittedLogDoesNotBlockOtherRolls(t *testing.T) {
	o := steppedOptions(t, vfs.Memory())
	o.MaxOpenFiles = 128
	s := openStore(t, o)
	defer closeStore(t, s)
	stuck, healthy := openLog(t, s, 1, Config{SegmentBytes: 100}), openLog(t, s, 2, Config{SegmentBytes: 100})
	for range 50 {
		appendTo(t, stuck, values(1, "a"))
		healthy.Commit(appendTo(t, healthy, values(1, "a")).End)
		s.janitor.pass()
	}
	if stuck.Segments() != 17 || healthy.Segments() != 50 {
		t.Errorf("%d and %d segments, want 17 and 50", stuck.Segments(), healthy.Segments())
	}
	noError(t, s.DeleteLogs(stuck.id))
	s.janitor.pass()
	if n := len(s.janitor.mu.seals); n > 0 {
		t.Errorf("%d segments of a deleted log are still waiting to be sealed", n)
	}
}

func TestSnapshotStaysWithinOpenFileLimit(t *testing.T) {
	source, from := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), Config{SegmentBytes: 100})
	defer closeStore(t, source)
	appendEntries(t, from, entriesFrom(from, 1, 1, 0, 40))
	from.CommitEntries(41, 40)
	x := mustExport(t, from)
	defer x.Close()
	o := steppedOptions(t, &descriptorCounter{FS: vfs.Memory(), t: t, limit: 16})
	o.MaxOpenFiles = 8
	s := openStore(t, o)
	defer closeStore(t, s)
	l := must(s.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, l.StartReplica(x.Snapshot.Metadata.ConfState))
	must(l.InstallSnapshot(x.Snapshot, must(take(l, x, nil))))
	if got := len(readAll(t, l, 0)); got != 40 {
		t.Errorf("%d records, want 40", got)
	}
}
