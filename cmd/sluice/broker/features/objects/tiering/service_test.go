package tiering

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

var (
	failing = remotetest.Fault{Err: remotetest.ErrInjected}
	hanging = remotetest.Fault{Hang: true}
)

func evicting(r *rig) { r.config.Tiering.LocalBytes = 1 }

func compacted(r *rig) { r.config.Compact, r.config.MinCleanableRatio = true, -1 }

// Dynamic settings: sluice.remote.upload.interval.ms.
func TestIdlePartitionUploadsItsLastRecordsWithinTheInterval(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		time.Sleep(2 * interval)
		r.produce(1)
		time.Sleep(interval / 2)
		if s := r.status(); s.PendingBytes == 0 || s.PendingAge != interval/2 || s.Pointer.End != 0 {
			r.t.Errorf("halfway through the interval: %+v", s)
		}
		r.awaitUpload(interval/2 + time.Second)

		r.remote.Store(&config.Remote{UploadInterval: 2 * time.Second, DeleteDelay: deleteDelay})
		r.produce(1)
		r.awaitUpload(3 * time.Second)
		r.awaitNoGarbage()
		before, last := r.requests(), r.partition().Log().Remote()
		time.Sleep(5 * deleteDelay)
		if n := r.requests() - before; n > 2 || r.pointer() != last {
			r.t.Errorf("an idle partition made %d requests", n)
		}
	})
}

func TestIdlePartitionRetriesItsLastManifest(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.failPuts(bucket.ManifestSuffix, failing)
		r.produce(1)
		r.await(2*interval, "the failure", func() bool { return r.status().Failure != "" })
		r.bucket.SetFaults(nil)
		r.awaitUpload(maxBackoff)
		r.awaitNoGarbage()
		if s := r.status(); s.Failure != "" || s.LastUpload.IsZero() || r.service.Counters().CopyErrors == 0 {
			r.t.Errorf("%+v, %+v", s, r.service.Counters())
		}
	})
}

func TestFullObjectsDoNotWaitForTheInterval(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		time.Sleep(2 * time.Second)
		r.produce(100)
		r.await(interval/2, "eviction", func() bool { return r.status().LocalStart >= 60 })
		if s := r.status(); s.LogStart != 0 || s.LocalStart > s.Pointer.End {
			r.t.Errorf("%+v", s)
		}
	})
}

func TestUploadThatHangsWithoutAnErrorIsRetried(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		hung := false
		r.bucket.SetFaults(func(op remotetest.Op, _ string) (f remotetest.Fault) {
			f.Hang, hung = op == remotetest.Put && !hung, hung || op == remotetest.Put
			return f
		})
		r.produce(100)
		time.Sleep(stallLimit - time.Second)
		r.produce(1)
		if s := r.status(); s.LocalStart != 0 || s.Pointer.End != 0 || s.FailingFor < stallLimit/2 {
			r.t.Errorf("during the hang: %+v", s)
		}
		r.awaitUpload(interval)
		if s := r.status(); s.Failure != "" || s.FailingFor != 0 {
			r.t.Errorf("after the hang: %+v", s)
		}
	})
}

func TestHungStoreTakesBoundedGoroutinesAndDoesNotDelayClose(t *testing.T) {
	withRig(t, func(r *rig) { r.partitions = 200 }, func(r *rig) {
		r.bucket.SetFaults(func(remotetest.Op, string) remotetest.Fault { return hanging })
		before := runtime.NumGoroutine()
		r.produce(1)
		time.Sleep(interval)
		if n, more := r.requests(), runtime.NumGoroutine()-before; n != storeWorkers || more > 3*storeWorkers {
			r.t.Errorf("%d requests on %d more goroutines", n, more)
		}
		began := time.Now()
		if r.service.Close(); time.Since(began) > 0 {
			r.t.Errorf("Close took %v", time.Since(began))
		}
	})
}

func TestNewLeaderContinuesFromAnUncommittedManifest(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(3)
		r.awaitUpload(2 * interval)
		r.failPuts(bucket.ManifestSuffix, remotetest.Fault{Late: time.Millisecond})
		r.produce(3)
		r.await(2*interval, "the failure", func() bool { return r.status().Failure != "" })
		r.stop()
		time.Sleep(time.Second)
		r.bucket.SetFaults(nil)
		newest, _, err := remote.NewestManifest(r.t.Context(), r.bucket, prefix)
		r.must(err)
		r.start()
		r.awaitUpload(interval)
		if m := r.manifest(); !slices.Equal(m.Objects, newest.Objects) || m.Name.Term <= newest.Name.Term {
			r.t.Errorf("%+v follows %+v", m, newest)
		}
		r.produce(3)
		r.awaitUpload(2 * interval)
	})
}

func TestNewLeaderWritesNoManifestBeforeItHasReadOne(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.await(interval, "eviction", func() bool { return r.status().LocalStart > 0 })
		r.bucket.SetFaults(func(op remotetest.Op, _ string) remotetest.Fault {
			return remotetest.Fault{Corrupt: op == remotetest.Get}
		})
		r.restart()
		puts := r.bucket.Count(remotetest.Put)
		r.produce(30)
		time.Sleep(3 * deleteDelay)
		if s := r.status(); r.bucket.Count(remotetest.Put) != puts || !strings.Contains(s.Failure, bucket.ManifestSuffix) {
			r.t.Fatalf("without a readable manifest: %+v", s)
		}
		r.bucket.SetFaults(nil)
		r.awaitUpload(2 * maxBackoff)
		if m := r.manifest(); m.Objects[0].Base != 0 {
			r.t.Errorf("%+v", m)
		}
	})
}

func TestLeaderChangesLeaveNoOrphans(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		for range 3 {
			r.failPuts(bucket.DataSuffix, remotetest.Fault{Late: time.Second})
			r.produce(2)
			r.await(2*interval, "the failure", func() bool { return r.status().Failure != "" })
			r.bucket.SetFaults(nil)
			r.awaitUpload(maxBackoff)
			r.restart()
		}
		foreign := prefix.Prefix() + "notes.txt"
		r.bucket.SetObject(foreign, []byte("not ours"))
		time.Sleep(3 * deleteDelay)
		if _, ok := r.bucket.Object(foreign); !ok {
			r.t.Error("a key of another writer was deleted")
		}
		r.bucket.SetObject(foreign, nil)
		r.awaitNoGarbage()
	})
}

func TestExpiredObjectsAreDeletedAfterTheDelay(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		first := prefix.DataKey(r.manifest().Objects[0].Name)
		_, err := r.partition().DeleteRecords(50)
		r.must(err)
		r.await(2*interval, "expiry", func() bool { return r.pointer().Start > 0 })
		time.Sleep(deleteDelay - 2*time.Second)
		if _, ok := r.bucket.Object(first); !ok || r.manifest().LogStart != 50 {
			r.t.Errorf("the object exists: %t, and the manifest is %+v", ok, r.manifest())
		}
		r.awaitNoGarbage()
	})
}

func TestSmallObjectsAreMerged(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		for range 7 {
			r.produce(4)
			r.awaitUpload(2 * interval)
		}
		r.awaitNoGarbage()
		if m := r.manifest(); len(m.Objects) != 3 || m.Objects[0].Next != 20 || r.service.Counters().Merges != 1 {
			r.t.Errorf("%+v", m)
		}
	})
}

func TestBadObjectIsUploadedAgainOnlyFromLocalRecords(t *testing.T) {
	withRig(t, func(r *rig) { r.config.Tiering.LocalBytes = 8 << 10 }, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.await(interval, "eviction", func() bool { return r.status().LocalStart > 0 })
		objects := r.manifest().Objects
		first, last := prefix.DataKey(objects[0].Name), prefix.DataKey(objects[len(objects)-1].Name)
		saved, _ := r.bucket.Object(first)
		r.bucket.SetObject(first, nil)
		r.bucket.SetObject(last, []byte("truncated"))
		r.restart()
		r.await(2*interval, "the repair", func() bool {
			return r.service.Counters().Repairs == 1 && slices.Equal(r.status().BadObjects, []string{first})
		})
		r.produce(1)
		r.awaitUpload(2 * interval)
		r.bucket.SetObject(first, saved)
		r.await(2*deleteDelay, "the next listing", func() bool { return len(r.status().BadObjects) == 0 })
		r.awaitNoGarbage()

		first = prefix.DataKey(r.manifest().Objects[0].Name) // the leader has copied it
		saved[100] ^= 1
		r.bucket.SetObject(first, saved)
		r.await(interval, "the report of a read", func() bool {
			r.partition().Read(0, 1<<20, engine.ReadUncommitted, true)
			return slices.Equal(r.status().BadObjects, []string{first})
		})
	})
}

func TestLostManifestIsReplacedWhileAllRecordsAreLocal(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(50)
		r.awaitUpload(2 * interval)
		r.bucket.SetObject(prefix.ManifestKey(r.pointer().Manifest), nil)
		r.produce(1)
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		if p := r.pointer(); p.Start != 0 {
			r.t.Errorf("%+v", p)
		}
	})
}

func TestUploadsStopIfTheBucketHasRecordsThatTheLogLacks(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(10)
		r.awaitUpload(2 * interval)
		r.stop()
		r.fs = vfs.Memory()
		keys := r.bucket.Keys("")
		r.start()
		r.produce(5)
		r.await(2*interval, "the stop", func() bool { return r.status().Stopped != "" })
		time.Sleep(3 * deleteDelay)
		if !slices.Equal(keys, r.bucket.Keys("")) {
			r.t.Errorf("the bucket has changed from %v to %v", keys, r.bucket.Keys(""))
		}
	})
}

func TestPauseAndLostOwnershipLeaveNoGap(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		for _, hold := range []func(bool){r.foreign.Store, func(on bool) { r.reconfigure(func(c *store.Tiering) { c.CopyDisabled = on }) }} {
			hold(true)
			end := r.pointer().End
			r.produce(50)
			if time.Sleep(3 * interval); r.pointer().End != end {
				r.t.Fatalf("uploads continue: %+v", r.status())
			}
			hold(false)
			r.awaitUpload(interval)
		}
		if m := r.manifest(); m.Objects[0].Base != 0 {
			r.t.Errorf("%+v", m)
		}
	})
}

func TestDisablingDeletesTheObjects(t *testing.T) {
	withRig(t, evicting, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.await(interval, "eviction", func() bool { return r.status().LocalStart > 0 })
		r.reconfigure(func(c *store.Tiering) { c.Enabled, c.DeleteOnDisable = false, true })
		r.await(interval, "the empty manifest", func() bool { return r.pointer().State == bucket.Off })
		r.config.Tiering.DeleteOnDisable = false
		r.restart()
		r.awaitNoGarbage()
		start := r.partition().LogStart()
		if n := len(r.bucket.Keys("")); n != 1 || start == 0 || len(r.service.Statuses()) > 0 {
			r.t.Errorf("%d keys remain, and the log starts at %d", n, start)
		}
		r.reconfigure(func(c *store.Tiering) { c.Enabled = true })
		r.awaitUpload(2 * interval)
		if p := r.pointer(); p.Start != start {
			r.t.Errorf("the log starts at %d, and the pointer is %+v", start, p)
		}
	})
}

func TestBackupIsRenewedWhenItIsTwiceTheLog(t *testing.T) {
	withRig(t, compacted, func(r *rig) {
		for range 5 {
			r.produce(100)
			r.awaitUpload(2 * interval)
		}
		time.Sleep(interval)
		r.awaitNoGarbage()
		if s := r.status(); s.Pointer.State != bucket.Backup || s.Pointer.Bytes >= 2*s.LocalBytes || s.LocalBytes > 8<<10 || s.LocalStart != 0 {
			r.t.Errorf("%+v", s)
		}
	})
}

func TestBackupLosesRemovedRecordsAfterTheCompactionLagAndThenRests(t *testing.T) {
	withRig(t, func(r *rig) { compacted(r); r.config.MaxCompactionLag = 2 * interval }, func(r *rig) {
		r.produce(7)
		r.awaitUpload(2 * interval)
		whole := r.pointer().Bytes
		r.await(6*interval, "the renewal", func() bool { return r.pointer().Bytes < whole })
		_, err := r.partition().DeleteRecords(4)
		r.must(err)
		time.Sleep(6 * interval)
		before := r.service.Counters()
		if time.Sleep(6 * interval); r.service.Counters().CopyRequests != before.CopyRequests {
			r.t.Errorf("an idle backup went from %+v to %+v", before, r.service.Counters())
		}
	})
}

func TestHungStoreDoesNotStallOverdueCompaction(t *testing.T) {
	withRig(t, func(r *rig) { compacted(r); r.config.MaxCompactionLag, r.partitions = interval, 2*storeWorkers }, func(r *rig) {
		r.produce(1)
		r.awaitUpload(2 * interval)
		time.Sleep(interval)
		r.bucket.SetFaults(func(remotetest.Op, string) remotetest.Fault { return hanging })
		r.produce(50)
		r.await(interval+staleAfter+2*stallLimit, "compaction", func() bool {
			return !slices.ContainsFunc(r.service.Statuses(), func(s Status) bool { return !s.Stale || s.LocalBytes > 4<<10 })
		})
		stale := r.pointer().Manifest
		r.bucket.SetFaults(nil)
		r.restart()
		r.awaitUpload(3 * interval)
		if m := r.manifest(); m.Objects[0].Name.Compare(stale) < 0 {
			r.t.Errorf("%+v continues the stale backup %s", m, stale)
		}
	})
}

// Dynamic settings: remote.log.manager.copy.max.bytes.per.second.
func TestRateLimitSlowsUploadsWithoutFailingThem(t *testing.T) {
	withRig(t, func(r *rig) { r.config.SegmentBytes = 1 << 20 }, func(r *rig) {
		r.remote.Store(&config.Remote{UploadInterval: time.Second, DeleteDelay: deleteDelay, CopyRate: 2000})
		r.produce(1000)
		began := time.Now()
		r.awaitUpload(2 * time.Minute)
		if took, c := time.Since(began), r.service.Counters(); took < time.Minute || c.CopyErrors > 0 {
			r.t.Errorf("%+v took %v", c, took)
		}
		r.produce(1000)
		time.Sleep(3 * time.Second)
		r.remote.Store(&config.Remote{UploadInterval: time.Second, DeleteDelay: deleteDelay})
		r.awaitUpload(3 * time.Second)
	})
}
