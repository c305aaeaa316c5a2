package store

import (
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/vfs"
)

// Descriptors or space run out at each step of a pass in turn. The log must then be compacted without a restart, and open whole.
func TestCompactionResumesAfterAnErrorAtAnyStep(t *testing.T) {
	for _, ops := range []vfs.Op{vfs.OpOpen | vfs.OpCreate, vfs.OpRemove, vfs.OpWrite} {
		for step, hit := 1, true; hit; step++ {
			synctest.Test(t, func(t *testing.T) { hit = compactThroughError(t, ops, step) })
		}
	}
}

func compactThroughError(t *testing.T, ops vfs.Op, step int) (hit bool) {
	faults := vfs.Inject(vfs.PowerLoss(1))
	o := testOptions(t, faults, clock.System)
	o.Cleaner = CleanerOptions{Enabled: true, DedupeBytes: 1 << 12}
	s := openStore(t, o)
	l := openLog(t, s, 1, Config{Compact: true})
	for i := range 3 {
		appendTo(t, l, keyed(clock.Millis(time.Now()), "key", []string{fmt.Sprint(i)}))
		if err := l.Roll(); err != nil {
			t.Fatal(err)
		}
	}
	commitAll(t, l)
	time.Sleep(10 * time.Second)

	var calls atomic.Int64
	faults.Hook(func(op vfs.Op, name string) error {
		switch {
		case op&ops == 0 || strings.Contains(path.Dir(name), "wal") || calls.Add(1) < int64(step):
			return nil
		case op == vfs.OpWrite:
			return syscall.ENOSPC
		}
		return syscall.EMFILE
	})
	time.Sleep(7 * time.Second)
	faults.Clear()
	time.Sleep(time.Minute)

	g, _ := s.journal.Group(l.id)
	if failures := s.Jobs().Failures(); len(failures) > 0 || len(g.Swaps) > 0 {
		t.Errorf("calls %b from %d: failures %v, open swaps %v", ops, step, failures, g.Swaps)
	}
	wantValues(t, readAll(t, l, 0), 2, []string{"2"})
	closeStore(t, s)

	s = openStore(t, o)
	wantValues(t, readAll(t, openLog(t, s, 1, Config{Compact: true}), 0), 2, []string{"2"})
	closeStore(t, s)
	return calls.Load() >= int64(step)
}

func TestScrubRepeatsASegmentThatItCouldNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScrubRig(t, 1)
		defer func() { closeStore(t, r.s) }()
		r.faults.Add(vfs.Rule{Op: vfs.OpRead, Glob: segmentName(0) + ".log", Times: -1, Err: syscall.ENOMEM})
		for !r.completed() {
			time.Sleep(time.Second)
		}
		if n := len(r.s.Jobs().Failures()); n != scrubLogs {
			t.Fatalf("%d failures, want %d", n, scrubLogs)
		}

		r.faults.Clear()
		var reads atomic.Int64
		r.faults.Hook(func(op vfs.Op, _ string) error {
			if op == vfs.OpRead {
				reads.Add(1)
			}
			return nil
		})
		time.Sleep(scrubInterval - time.Minute)
		if failures := r.s.Jobs().Failures(); len(failures) > 0 || reads.Load() < scrubLogs {
			t.Errorf("before the next pass: %d reads, failures %v", reads.Load(), failures)
		}
	})
}

func TestSmallFilesAreRetried(t *testing.T) {
	for job, glob := range map[string]string{"scrub_checkpoint": scrubFile + "*", "epoch_checkpoint": "leader-epoch-checkpoint*"} {
		synctest.Test(t, func(t *testing.T) {
			r := newScrubRig(t, 1)
			defer func() { closeStore(t, r.s) }()
			r.faults.Add(vfs.Rule{Op: vfs.OpOpen | vfs.OpCreate, Glob: glob, Times: -1, Err: syscall.EACCES})
			r.addSegment(r.s.Logs()[0])
			time.Sleep(scrubStartDelay + time.Minute)
			if failures := r.s.Jobs().Failures(); len(failures) != 1 || failures[0].Name != job || !failures[0].Lasting {
				t.Errorf("%s: failures %v", job, failures)
			}

			r.faults.Clear()
			time.Sleep(5 * time.Minute)
			if failures := r.s.Jobs().Failures(); len(failures) > 0 {
				t.Errorf("%s: failures after the error: %v", job, failures)
			}
		})
	}
}

func TestRetriesEndWithTheReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, testOptions(t, vfs.PowerLoss(1), clock.System))
		defer closeStore(t, s)
		l := openLog(t, s, 1, Config{})
		l.reportInDir(jobs.Job{Name: "test"}, syscall.EIO, func() error {
			t.Error("a retry ran in the directory of the next replica")
			return nil
		})

		if err := s.DeleteLogs(l.id); err != nil {
			t.Fatal(err)
		}
		openLog(t, s, 1, Config{})
		time.Sleep(time.Minute)
	})
}

func TestRetryKeepsSyncedProducerState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfs.Inject(vfs.PowerLoss(1))
		s := openStore(t, testOptions(t, faults, clock.System))
		defer closeStore(t, s)
		l := openLog(t, s, 1, Config{})
		appendTo(t, l, keyed(clock.Millis(time.Now()), "key", []string{"value"}))
		commitAll(t, l)

		faults.Add(vfs.Rule{Op: vfs.OpOpen | vfs.OpCreate, Glob: "*" + sidecarExt + "*", Times: -1, Err: syscall.EMFILE})
		l.dirMu.Lock()
		l.writeSidecar(l.snapshotNow())
		faults.Clear()
		err := l.saveProducers()
		l.dirMu.Unlock()
		if failures := s.Jobs().Failures(); err != nil || len(failures) != 1 {
			t.Fatalf("got %v and the failures %v, want only that of the first write", err, failures)
		}

		faults.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && strings.Contains(name, sidecarExt) {
				t.Errorf("the retry replaces the synced file with %s", name)
			}
			return nil
		})
		time.Sleep(time.Minute)
		faults.Clear()

		if failures := s.Jobs().Failures(); len(failures) > 0 {
			t.Errorf("failures after the retry: %v", failures)
		}
	})
}
