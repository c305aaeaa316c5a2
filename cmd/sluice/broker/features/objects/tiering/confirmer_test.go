package tiering

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Without its uploader, the rig's replica knows as little as a follower.
func TestReplicaEvictsOnlyAfterReadingTheManifest(t *testing.T) {
	faults := map[string]func(r *rig, key string, data []byte){
		"missing": func(r *rig, key string, _ []byte) { r.bucket.SetObject(key, nil) },
		"corrupt": func(r *rig, key string, data []byte) { r.bucket.SetObject(key, data[:len(data)-1]) },
		"hung": func(r *rig, _ string, _ []byte) {
			r.bucket.SetFaults(func(remotetest.Op, string) remotetest.Fault { return remotetest.Fault{Hang: true} })
		},
	}
	events := map[string]func(*rig){
		"a claim": func(r *rig) { r.claims.Add(1) },
		"a start": func(r *rig) {
			r.foreign.Store(true)
			r.restart()
			r.service.Close()
			r.foreign.Store(false)
		},
	}
	for state, fault := range faults {
		for after, event := range events {
			t.Run(state+" after "+after, func(t *testing.T) {
				withRig(t, nil, func(r *rig) {
					r.produce(100)
					r.awaitUpload(2 * interval)
					r.await(interval, "the confirmation", func() bool { return r.confirmer.End(r.partition().Log()) == 100 })
					r.service.Close()
					key := prefix.ManifestKey(r.pointer().Manifest)
					data, _ := r.bucket.Object(key)
					fault(r, key, data)
					event(r)
					r.reconfigure(func(c *store.Tiering) { c.LocalBytes = 1 })
					l, before := r.partition().Log(), r.requests()
					if time.Sleep(10 * maxBackoff); l.LocalStart() != 0 || r.requests() > before+20 {
						r.t.Fatalf("the local start is %d after %d requests", l.LocalStart(), r.requests()-before)
					}
					r.bucket.SetObject(key, data)
					r.bucket.SetFaults(nil)
					r.await(2*maxBackoff, "eviction", func() bool { return l.LocalStart() > 0 })
					before = r.requests()
					if time.Sleep(10 * maxBackoff); r.requests() != before {
						r.t.Errorf("%d requests for a confirmed manifest", r.requests()-before)
					}
				})
			})
		}
	}
}

// A lagging follower can find an old manifest in an outdated copy of the prefix, and then apply a newer pointer.
func TestMissingManifestVoidsAnEarlierConfirmation(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		l, newer := r.partition().Log(), r.pointer()
		r.await(interval, "the confirmation", func() bool { return r.confirmer.End(l) == 100 })
		newer.Manifest.Counter++
		r.confirmer.Track(l, newer)
		r.await(interval, "the end of the confirmation", func() bool { return r.confirmer.End(l) == 0 })
	})
}

func TestOutdatedManifestIsNotLoggedAsLost(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		outdated := r.pointer()
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		lost := r.pointer()
		lost.Manifest.Counter++

		for want, pointer := range map[string]bucket.Pointer{"a newer manifest": outdated, "missing or corrupt": lost} {
			var out strings.Builder
			o := r.confirmer.o
			o.Logger = slog.New(slog.NewTextHandler(&out, nil))
			follower := NewConfirmer(o)
			follower.Track(r.partition().Log(), pointer)
			time.Sleep(10 * maxBackoff)
			follower.Close()

			if got := out.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
				r.t.Errorf("want one line with %q, got:\n%s", want, got)
			}
		}
	})
}

// shrinkingDisk reports the free space that a test sets.
type shrinkingDisk struct {
	vfs.FS
	free atomic.Int64
}

func (d *shrinkingDisk) Free(string) (int64, error) { return d.free.Load(), nil }

// A follower with a full disk cannot apply a newer pointer, and the leader deletes the manifest of its old one.
func TestLaterManifestCountsOnALowDisk(t *testing.T) {
	const reserve = 1 << 20
	disk := &shrinkingDisk{FS: vfs.Memory()}
	disk.free.Store(1 << 40)
	withRig(t, func(r *rig) { r.fs, r.reserve = disk, reserve }, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		l, old := r.partition().Log(), r.pointer()
		r.produce(100)
		r.awaitUpload(2 * interval)
		r.awaitNoGarbage()
		r.service.Close()
		r.confirmer.Track(l, old)
		if time.Sleep(2 * maxBackoff); r.confirmer.End(l) != 0 {
			r.t.Fatal("a deleted manifest is confirmed while the disk has room")
		}
		key := prefix.ManifestKey(r.pointer().Manifest)
		later, _ := r.bucket.Object(key)
		r.bucket.SetObject(key, nil)
		disk.free.Store(reserve + 1)
		if time.Sleep(4 * maxBackoff); !l.LowDisk() || l.LocalStart() != 0 {
			r.t.Fatalf("low disk: %t; the local start is %d without any manifest", l.LowDisk(), l.LocalStart())
		}
		r.bucket.SetObject(key, later)
		r.await(2*maxBackoff, "eviction", func() bool { return l.LocalStart() > 0 })
		if l.LocalStart() > old.End {
			r.t.Errorf("the local start is %d, after the end %d of the replica's pointer", l.LocalStart(), old.End)
		}
	})
}

// The manifest of the follower's pointer is still there, and does not show that an object has been lost since.
func TestLaggingReplicaObeysLaterMarksOnALowDisk(t *testing.T) {
	const reserve = 1 << 20
	disk := &shrinkingDisk{FS: vfs.Memory()}
	disk.free.Store(1 << 40)
	withRig(t, func(r *rig) { r.fs, r.reserve = disk, reserve }, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		l, later := r.partition().Log(), r.manifest()
		r.await(interval, "the confirmation", func() bool { return r.confirmer.End(l) == 100 })
		r.service.Close()
		later.Name.Counter++
		later.Objects[2] = later.Objects[2].MarkBad()
		_, err := remote.PutManifest(t.Context(), r.bucket, later)
		r.must(err)
		disk.free.Store(reserve + 1)
		if time.Sleep(4 * maxBackoff); l.LocalStart() == 0 || l.LocalStart() > later.Objects[2].Base {
			r.t.Errorf("the local start is %d with %+v bad", l.LocalStart(), later.Objects[2])
		}
	})
}
