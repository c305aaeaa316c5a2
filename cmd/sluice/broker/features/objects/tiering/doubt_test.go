package tiering

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func giveUp(c *store.Tiering) { c.Enabled, c.DeleteOnDisable = false, true }

// restoreAndDiverge returns to the disk that the broker had after its first upload. Both lives then use the same term
// for different records, and the second writes more of them.
func (r *rig) restoreAndDiverge() {
	r.produce(3)
	r.awaitUpload(2 * interval)
	r.stop()
	old := vfs.Memory()
	r.copyDir(old, "/data")
	r.start()
	r.produce(50)
	r.awaitUpload(2 * interval)
	r.stop()
	r.fs = old
	r.foreign.Store(true)
	r.start()
	r.produce(100)
	r.foreign.Store(false)
}

func (r *rig) copyDir(to vfs.FS, dir string) {
	entries, err := r.fs.ReadDir(dir)
	r.must(err)
	r.must(to.MkdirAll(dir, 0o755))
	for _, e := range entries {
		name := dir + "/" + e.Name()
		if e.IsDir() {
			r.copyDir(to, name)
			continue
		}
		data, err := vfs.ReadFile(r.fs, name, 1<<30)
		r.must(err)
		r.must(vfs.WriteFileAtomic(to, name, data))
	}
}

func TestRestoredDiskDoesNotAdoptOtherRecordsOfTheSameTerm(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		r.restoreAndDiverge()
		keys := r.bucket.Keys("")
		for range 2 {
			time.Sleep(3 * deleteDelay)
			if s := r.status(); !strings.Contains(s.Stopped, "different records") || s.LocalStart > 3 || !slices.Equal(keys, r.bucket.Keys("")) {
				r.t.Fatalf("%+v, and the bucket has changed from %v to %v", s, keys, r.bucket.Keys(""))
			}
			r.restart()
		}
	})
}

func TestDisablingEndsAStop(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.restoreAndDiverge()
		r.await(2*interval, "the stop", func() bool { return r.status().Stopped != "" })
		r.reconfigure(giveUp)
		r.await(2*interval, "the empty manifest", func() bool { return r.pointer().State == bucket.Off })
		r.reconfigure(func(c *store.Tiering) { c.Enabled = true })
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		if p := r.pointer(); p.Start != 0 {
			r.t.Errorf("%+v", p)
		}
	})
}

func TestClaimOfAnErasedPrefixKeepsTheLocalCopy(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.foreign.Store(true)
		for _, key := range r.bucket.Keys("") {
			r.bucket.SetObject(key, nil)
		}
		r.reconfigure(func(c *store.Tiering) { c.LocalBytes = 1 })
		r.failPuts(bucket.DataSuffix, failing)
		time.Sleep(interval)
		r.foreign.Store(false)
		if time.Sleep(3 * interval); r.status().LocalStart != 0 {
			r.t.Fatalf("the only copy was deleted: %+v", r.status())
		}
		r.bucket.SetFaults(nil)
		r.await(2*maxBackoff, "eviction", func() bool { return r.status().LocalStart > 0 })
		if m := r.manifest(); m.Objects[0].Base != 0 || m.End != 100 {
			r.t.Errorf("%+v", m)
		}
	})
}

func TestObjectThatFailsVerificationIsRepairedBeforeItsEviction(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		first := r.manifest().Objects[0].Name
		data, _ := r.bucket.Object(prefix.DataKey(first))
		data[100] ^= 1
		r.bucket.SetObject(prefix.DataKey(first), data)
		r.failPuts(bucket.DataSuffix, failing)
		r.service.Verified(r.partition().ID(), first, false)
		r.await(interval, "the report", func() bool { return len(r.status().BadObjects) == 1 })
		r.reconfigure(func(c *store.Tiering) { c.LocalBytes = 1 })
		if time.Sleep(interval); r.status().LocalStart != 0 {
			r.t.Fatalf("the only copy was deleted: %+v", r.status())
		}
		r.bucket.SetFaults(nil)
		r.await(2*maxBackoff, "eviction", func() bool { return r.status().LocalStart > 0 })
		if m := r.manifest(); m.Objects[0].Base != 0 {
			r.t.Errorf("%+v", m)
		}
	})
}

func TestDisabledBackupReleasesTheCleanerWithoutABucket(t *testing.T) {
	withRig(t, compacted, func(r *rig) {
		r.produce(1)
		r.awaitUpload(2 * interval)
		r.detached = true
		r.restart()
		r.produce(100)
		r.reconfigure(giveUp)
		r.await(2*staleAfter, "compaction", func() bool { return r.status().LocalBytes < 8<<10 })
	})
}

// A topic that recovery has adopted keeps its pointer and loses its settings.
func TestBackupWithoutItsSettingsStaysABackup(t *testing.T) {
	withRig(t, compacted, func(r *rig) {
		r.produce(10)
		r.awaitUpload(2 * interval)
		r.config.Compact, r.config.Tiering = false, store.Tiering{}
		r.restart()
		if time.Sleep(3 * interval); r.pointer().State == bucket.Tiered {
			r.t.Fatalf("%+v", r.status())
		}
		r.config.Compact, r.config.Tiering.Enabled = true, true
		r.restart()
		r.produce(100)
		r.awaitUpload(3 * interval)
		r.await(interval, "compaction", func() bool { return r.status().LocalBytes < 8<<10 })
	})
}

func TestCompactingATieredLogKeepsItsManifestAndIsReported(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		r.config.Compact, r.config.Tiering = true, store.Tiering{}
		r.restart()
		puts := r.bucket.Count(remotetest.Put)
		time.Sleep(3 * deleteDelay)
		if s := r.status(); r.bucket.Count(remotetest.Put) != puts || !strings.Contains(s.Stopped, "cleanup.policy") || s.LogStart != 0 {
			r.t.Fatalf("after %d more puts: %+v", r.bucket.Count(remotetest.Put)-puts, s)
		}
		r.reconfigure(giveUp)
		r.await(interval, "the empty manifest", func() bool { return r.pointer().State == bucket.Off })
	})
}
