package tiering

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

func untieredAndCompacted(r *rig) { compacted(r); r.config.Tiering.Enabled = false }

// compactThenTier uploads 200 offsets, of which compaction has removed every second one at least up to 150.
func (r *rig) compactThenTier() {
	for i := range 200 {
		b, now := batch.NewBuilder(batch.BuilderOptions{}), clock.Millis(time.Now())
		b.Add(batch.Record{Key: fmt.Append(nil, i/2), Value: make([]byte, 130), Timestamp: now})
		built, err := b.Build()
		r.must(err)
		_, err = r.partition().Append(built, engine.AppendOptions{NowMs: now})
		r.must(err)
	}
	r.await(time.Minute, "compaction", func() bool { return r.partition().Log().Sources().View().CompactedAfter(150) > 0 })
	r.config.Compact, r.config.Tiering.Enabled = false, true
	r.restart()
	r.awaitUpload(3 * interval)
}

// A leader cannot know which replica has written the objects, so it adds no part of its compacted segments to them.
func TestCompactedSegmentsAreUploadedTogether(t *testing.T) {
	withRig(t, untieredAndCompacted, func(r *rig) {
		r.compactThenTier()
		first := r.manifest()
		for i, o := range first.Objects {
			if o.Name.Counter != first.Name.Counter-uint64(len(first.Objects)-i) {
				t.Fatalf("the objects of %+v are from several uploads", first)
			}
		}

		r.must(r.bucket.Delete(t.Context(), prefix.DataKey(first.Objects[1].Name)))
		r.restart()
		r.await(5*interval, "the repair", func() bool { return r.pointer().Manifest != first.Name })
		if m := r.manifest(); m.Objects[0].Name.Compare(first.Name) < 0 {
			t.Errorf("%+v keeps objects of %+v", m, first)
		}
	})
}

func TestSalvageRejectsAnotherCompaction(t *testing.T) {
	bad := bucket.Object{Base: 10, Next: 30, Bytes: 200, TableBytes: 50, Size: 250}
	for bytes, want := range map[int64]bool{50: true, 100: false, 150: true} {
		sources := []bucket.Object{
			{Name: bucket.Name{Counter: 1}, Base: 10, Next: 20, Bytes: 100}, {Name: bucket.Name{Counter: 2}, Base: 20, Next: 30, Bytes: bytes},
		}
		if got := mixes(bad, 10, cover(bad, 0, 0, sources)); got != want {
			t.Errorf("%d bytes in the place of 200: rejected is %v", 100+bytes, got)
		}
	}
}

// The objects of the backup that a renewal has replaced are still in the bucket.
func TestSalvageTakesNoOtherCopyOfCompactedRecords(t *testing.T) {
	bad := bucket.Object{Name: bucket.Name{Term: 2}, Base: 10, Next: 30, Bytes: 200, TableBytes: 50, Size: 250}
	for _, next := range []kafkaproto.Offset{20, 30, 40} {
		other := bucket.Object{Name: bucket.Name{Term: 1}, Base: 10, Next: next, Bytes: 200}
		if parts := cover(bad, 0, 15, []bucket.Object{other}); len(parts) > 0 {
			t.Errorf("%+v replace compacted records", parts)
		}
		if len(cover(bad, 15, 15, []bucket.Object{other})) != 1 {
			t.Errorf("the compacted records are deleted, and %+v is rejected", other)
		}
		if parts := cover(bad, 0, 15, []bucket.Object{bad, other}); len(parts) != 1 || parts[0].source != bad {
			t.Errorf("the object was put back, and the parts are %+v", parts)
		}
	}
}

// Each way that the problem names lets uploads continue.
func TestLostManifestOfCompactedRecordsIsNotRebuilt(t *testing.T) {
	for _, way := range []string{"put it back", "upload", "delete the records"} {
		t.Run(way, func(t *testing.T) {
			withRig(t, untieredAndCompacted, func(r *rig) {
				r.compactThenTier()
				if way == "upload" {
					r.reconfigure(func(c *store.Tiering) { c.CopyDisabled = true })
					r.awaitNoGarbage()
				} else {
					r.uploadAndEvict()
				}
				before := r.pointer()
				key := prefix.ManifestKey(before.Manifest)
				data, _ := r.bucket.Object(key)
				r.bucket.SetObject(key, nil)
				r.restart()
				r.produce(1)
				time.Sleep(5 * maxBackoff)
				stopped := r.status().Stopped
				if r.pointer() != before || !strings.Contains(stopped, way) {
					t.Fatalf("%+v", r.status())
				}
				switch way {
				case "put it back":
					r.bucket.SetObject(key, data)
				case "upload":
					r.reconfigure(func(c *store.Tiering) { c.CopyDisabled = false })
				default:
					var end kafkaproto.Offset
					_, err := fmt.Sscan(stopped[strings.LastIndex(stopped, " "):], &end)
					if r.must(err); end > 200 || end >= r.status().LocalStart {
						t.Fatalf("%+v", r.status())
					}
					_, err = r.partition().DeleteRecords(end)
					r.must(err)
				}
				r.awaitUpload(5 * maxBackoff)
				r.await(interval, "health", func() bool { s := r.status(); return s.Stopped == "" && len(s.BadObjects) == 0 })
				r.manifest()
			})
		})
	}
}

// An older manifest that names all compacted objects needs only the later uploads. Without one of them it is no longer whole.
func TestOlderManifestOfCompactedRecordsIsExtendedOnlyIfWhole(t *testing.T) {
	for _, whole := range []bool{true, false} {
		withRig(t, untieredAndCompacted, func(r *rig) {
			r.compactThenTier()
			older := r.uploadAndEvict()
			data, _ := r.bucket.Object(prefix.ManifestKey(older.Name))
			r.uploadAndEvict()
			before := r.pointer()
			r.bucket.SetObject(prefix.ManifestKey(older.Name), data)
			r.bucket.SetObject(prefix.ManifestKey(before.Manifest), nil)
			if !whole {
				r.bucket.SetObject(prefix.DataKey(older.Objects[0].Name), nil)
			}
			r.restart()
			if time.Sleep(5 * maxBackoff); (r.pointer() != before) != whole || (r.status().Stopped == "") != whole {
				t.Errorf("whole is %v: %+v", whole, r.status())
			}
		})
	}
}

// A merged object, or one of an earlier release, can have more aborted transactions than one upload takes.
func TestRepairComparesAllOfAnObjectWithManyAborts(t *testing.T) {
	const txns = 33_000
	withRig(t, func(r *rig) { r.config = store.Config{} }, func(r *rig) {
		l := r.partition().Log()
		b := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: 1, BaseSequence: -1}, Transactional: true})
		b.Add(batch.Record{Timestamp: 1})
		data, err := b.Build()
		r.must(err)

		for _, b := range slices.Repeat([]batch.Batch{data, batch.Control(batch.Abort, 0, 1, 0, 1)}, txns) {
			_, err := l.Append(b, store.AppendOptions{Producer: producer.CheckOptions{Origin: producer.Coordinator}})
			r.must(err)
		}
		l.Commit(2 * txns)

		for bytes, want := range map[int64]error{l.Size() - 1: errMixture, l.Size(): nil, l.Size() + 1: errMixture} {
			bad := bucket.Object{Next: 2 * txns, Bytes: bytes}
			if err := checkReplacement(l, span{to: bad.Next, replaces: &bad}); !errors.Is(err, want) {
				t.Errorf("%d bytes in the place of %d: %v, want %v", l.Size(), bytes, err, want)
			}
		}
	})
}
