package store

import (
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/vfs"
)

// retryRig is a log with two records, on a disk with faults. Its background jobs run only in pass.
type retryRig struct {
	*Store
	t      *testing.T
	faults *vfs.ErrFS
	clk    *clock.Manual
	l      *Log
}

func newRetryRig(t *testing.T, c Config, keys KeyOptions) *retryRig {
	r := &retryRig{t: t, faults: vfs.Inject(vfs.PowerLoss(1)), clk: clock.NewManual(testStart)}
	o := testOptions(t, r.faults, r.clk)
	o.Manual = true
	o.Keys = keys
	r.Store = openStore(t, o)
	t.Cleanup(func() { closeStore(t, r.Store) })
	noError(t, r.RaiseFormat(feature.Level6))

	r.l = openLog(t, r.Store, 1, c)
	appendTo(t, r.l, keyed(clock.Millis(testStart), "key", []string{"a", "b"}))
	commitAll(t, r.l)
	return r
}

func (r *retryRig) pass(d time.Duration) {
	for range d / time.Second {
		r.clk.Advance(time.Second)
		r.Step()
	}
}

func (r *retryRig) fail(op vfs.Op, glob string) {
	r.faults.Add(vfs.Rule{Op: op, Glob: glob, Times: -1, Err: syscall.EACCES})
}

// requireFailing requires that a job is retried, and has failed often enough for health to name it.
func (r *retryRig) requireFailing(job string) {
	r.t.Helper()
	r.pass(70 * time.Second)

	failures := r.Jobs().Failures()
	if !slices.ContainsFunc(failures, func(f jobs.Failure) bool { return f.Name == job && f.Lasting && !f.GivenUp }) {
		r.t.Fatalf("failures %v, want %s", failures, job)
	}
}

func (r *retryRig) heal() {
	r.t.Helper()
	r.faults.Clear()
	r.pass(70 * time.Second)

	if failures := r.Jobs().Failures(); len(failures) > 0 {
		r.t.Fatalf("failures after the error: %v", failures)
	}
}

func (r *retryRig) count(dir, suffix string) (n int) {
	for _, e := range must(r.faults.ReadDir(dir)) {
		if strings.HasSuffix(e.Name(), suffix) {
			n++
		}
	}
	return n
}

func TestReplicaDeletionIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		replace, removedByHand bool
		kept                   int
	}{
		"deleted":         {},
		"removed by hand": {removedByHand: true},
		"replaced":        {replace: true, kept: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRetryRig(t, Config{}, KeyOptions{})
			l := r.l
			r.fail(vfs.OpRename, path.Base(l.dir))
			remove := func() error { return r.DeleteLogs(l.id) }
			if c.replace {
				remove = func() error { return r.ReplaceLog(l.id) }
			}
			if remove() == nil {
				t.Fatal("the rename has not failed")
			}
			r.requireFailing("replica_deletion")

			if c.removedByHand {
				noError(t, r.faults.RemoveAll(l.dir))
			}
			if _, err := r.OpenLog(l.id, l.tp, Config{}); err == nil {
				t.Fatal("a new replica has opened where a retry would delete it")
			}

			r.heal()
			if _, ok := r.journal.Group(l.id); ok {
				t.Error("the journal still has the replica")
			}
			if kept := r.count(r.o.Dir, damagedSuffix); kept != c.kept || r.count(r.o.Dir, deleteSuffix) > 0 {
				t.Errorf("%d directories are kept, want %d, and %d await removal", kept, c.kept, r.count(r.o.Dir, deleteSuffix))
			}

			next := openLog(t, r.Store, 1, Config{})
			appendTo(t, next, values(1, "new"))
			commitAll(t, next)
			r.pass(10 * time.Minute)
			if end := next.EndOffset(); end != 1 || r.count(next.dir, ".log") != 1 {
				t.Errorf("the next replica ends at %d, and has %d segments", end, r.count(next.dir, ".log"))
			}
		})
	}
}

func TestSettingAsideIsRetried(t *testing.T) {
	r := newRetryRig(t, Config{}, KeyOptions{})
	r.fail(vfs.OpRename, "*"+damagedSuffix)
	noError(t, r.ReplaceLog(r.l.id))
	r.requireFailing("replica_deletion")

	r.heal()
	if n := r.count(r.o.Dir, damagedSuffix); n != 1 {
		t.Errorf("%d directories are kept", n)
	}
}

func TestSegmentThatKeptItsNameIsRemovedLater(t *testing.T) {
	r := newRetryRig(t, Config{Delete: true}, KeyOptions{})
	noError(t, r.l.Roll())
	r.fail(vfs.OpRename|vfs.OpRemove, segmentName(0)+".log")
	noError(t, r.l.DeleteRecords(2))
	r.requireFailing("segment_removal")

	r.heal()
	if n := r.count(r.l.dir, ".log"); n != 1 {
		t.Errorf("%d segment files, want 1", n)
	}
}

func TestFailedSyncOfStartMarkerIsRepeatedAfterAChange(t *testing.T) {
	r := newRetryRig(t, Config{}, KeyOptions{})
	r.faults.Add(vfs.Rule{Op: vfs.OpSyncDir, Glob: path.Base(r.l.dir)})
	noError(t, r.l.DeleteRecords(1))

	changed, synced := false, false
	r.faults.Hook(func(op vfs.Op, name string) error {
		changed = changed || (op == vfs.OpRename && strings.HasSuffix(name, startExt))
		synced = synced || (changed && op == vfs.OpSyncDir && name == r.l.dir)
		return nil
	})
	r.pass(2 * time.Second)
	if !synced {
		t.Errorf("no sync has followed a change of the marker (changed: %t)", changed)
	}

	r.heal()
	if r.count(r.l.dir, startExt) != 1 || r.count(r.l.dir, segmentName(1)+startExt) != 1 {
		t.Errorf("the directory has %v", must(r.faults.ReadDir(r.l.dir)))
	}
}

var indexedByKey = Config{Keys: []keyindex.Field{keyindex.Key}}

func TestIndexerRepeatsItsRoll(t *testing.T) {
	r := newRetryRig(t, indexedByKey, KeyOptions{Memory: 1})
	r.fail(vfs.OpCreate, segmentName(2)+".log")
	r.requireFailing("segment_rolling")

	r.heal()
	if n := r.count(r.l.dir, ".keyindex"); n != 1 {
		t.Errorf("%d key indexes, want 1", n)
	}
}

func TestUnusedKeyIndexIsRemovedLater(t *testing.T) {
	for want, settings := range []Config{{}, indexedByKey} {
		r := newRetryRig(t, indexedByKey, KeyOptions{})
		noError(t, r.l.Roll())
		r.pass(5 * time.Second)
		r.fail(vfs.OpRemove, "*.keyindex")
		r.l.SetConfig(Config{})
		r.requireFailing("key_index_removal")

		r.l.SetConfig(settings)
		r.heal()
		if n := r.count(r.l.dir, ".keyindex"); n != want {
			t.Errorf("%d key indexes, want %d", n, want)
		}
	}
}

// The removal needs no retry of its own, because the rebuild is retried and replaces the file.
func TestCorruptKeyIndexIsRebuiltWithoutItsRemoval(t *testing.T) {
	r := newRetryRig(t, Config{}, KeyOptions{})
	noError(t, r.l.Roll())
	r.pass(5 * time.Second)
	name := path.Join(r.l.dir, segmentName(0)+".keyindex")
	noError(t, vfs.WriteFileAtomic(r.faults, name, []byte("corrupt")))

	r.fail(vfs.OpRemove, "*.keyindex")
	r.l.SetConfig(indexedByKey)
	r.pass(5 * time.Second)
	if file, err := r.l.list.Local()[0].KeyIndex(); file == nil {
		t.Errorf("the segment has no key index: %v", err)
	}
}
