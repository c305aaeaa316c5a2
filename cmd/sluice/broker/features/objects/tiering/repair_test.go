package tiering

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
)

// uploadAndEvict returns the only manifest of 100 records, of which the first ones have left the disk.
func (r *rig) uploadAndEvict() *bucket.Manifest {
	r.reconfigure(func(c *store.Tiering) { c.LocalBytes = 6 << 10 })
	r.produce(100)
	r.awaitUpload(2 * interval)
	r.awaitNoGarbage()
	if r.status().LocalStart < 50 {
		r.t.Fatalf("%+v", r.status())
	}
	return r.manifest()
}

// awaitWhole waits until the bucket has every record and nothing else.
func (r *rig) awaitWhole() {
	r.t.Helper()
	r.await(10*maxBackoff, "the repair", func() bool {
		m, err := remote.GetManifest(r.t.Context(), r.bucket, prefix, r.pointer())
		return err == nil && m.End == r.partition().LogEnd() && !slices.ContainsFunc(m.Objects, func(o bucket.Object) bool {
			return o.MarkedBad() || remote.VerifyObject(r.t.Context(), r.bucket, prefix, o) != nil
		})
	})
	r.awaitNoGarbage()
	var next kafkaproto.Offset
	for _, o := range r.manifest().Objects {
		r.must(remote.ScanObject(r.t.Context(), r.bucket, prefix, o, func(b batch.Batch) error {
			if b.BaseOffset() != next {
				r.t.Fatalf("offset %d follows %d", b.BaseOffset(), next-1)
			}
			next = b.NextOffset()
			return nil
		}))
	}
	if s := r.status(); next != r.partition().LogEnd() || len(s.BadObjects) > 0 || s.Failure != "" {
		r.t.Fatalf("the objects end at %d: %+v", next, s)
	}
}

func TestLostManifestIsRebuiltFromTheObjects(t *testing.T) {
	for name, content := range map[string][]byte{"missing": nil, "corrupt": []byte("SLMF")} {
		t.Run(name, func(t *testing.T) {
			withRig(t, nil, func(r *rig) {
				old := r.uploadAndEvict()
				r.bucket.SetObject(prefix.ManifestKey(old.Name), content)
				r.restart()
				r.awaitWhole()
				if m := r.manifest(); m.Objects[0].Name != old.Objects[0].Name || !slices.Equal(m.Epochs, old.Epochs) {
					r.t.Errorf("%+v replaces %+v", m, old)
				}
			})
		})
	}
}

func TestLostManifestIsWrittenFromTheCache(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		old := r.uploadAndEvict()
		r.await(interval, "a read", func() bool {
			_, err := store.TimeSearch{Log: r.partition().Log(), Request: context.Background()}.OffsetForTime(0, 100)
			return err == nil
		})
		r.bucket.SetObject(prefix.ManifestKey(old.Name), nil)
		r.bucket.SetFaults(func(op remotetest.Op, key string) remotetest.Fault {
			return remotetest.Fault{Hang: op == remotetest.Get && key == prefix.DataKey(old.Objects[0].Name)}
		})
		r.produce(1)
		r.awaitUpload(3 * interval)
		r.bucket.SetFaults(nil)
		r.awaitWhole()
	})
}

// A copy of the prefix can lack any objects for a while. None that arrives later may be taken for garbage.
func TestObjectsThatArriveAfterARebuildFillItsGaps(t *testing.T) {
	for lost := range 4 {
		withRig(t, nil, func(r *rig) {
			old, away := r.uploadAndEvict(), map[string][]byte{}
			r.bucket.SetObject(prefix.ManifestKey(old.Name), nil)
			for i, o := range old.Objects {
				if key := prefix.DataKey(o.Name); lost == 0 || i%3 == lost-1 {
					away[key], _ = r.bucket.Object(key)
					r.bucket.SetObject(key, nil)
				}
			}
			r.restart()
			r.produce(100)
			r.awaitUpload(5 * maxBackoff)
			r.await(5*maxBackoff, "eviction", func() bool { return r.status().LocalStart > 150 })
			if s := r.status(); len(s.BadObjects) == 0 || r.service.CheckDiscard(r.partition(), 100) == nil {
				r.t.Fatalf("the gaps are not reported, or a replica may be discarded: %+v", s)
			}
			r.failPuts(bucket.DataSuffix, failing)
			for key, data := range away {
				r.bucket.SetObject(key, data)
			}
			time.Sleep(3 * deleteDelay)
			r.bucket.SetFaults(nil)
			r.awaitWhole()
			r.must(r.service.CheckDiscard(r.partition(), 100))
		})
	}
}

// Without its uploader, the rig's replica knows as little as a follower.
func TestReplicaKeepsAndSuppliesTheRecordsOfAMarkedObject(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		r.produce(100)
		r.awaitUpload(2 * interval)
		bad := r.manifest().Objects[2]
		r.bucket.SetObject(prefix.DataKey(bad.Name), nil)
		r.failPuts(bucket.DataSuffix, failing)
		r.service.Verified(r.partition().ID(), bad.Name, false)
		r.await(interval, "the mark", func() bool { return len(r.confirmer.marked(r.partition().Log())) == 1 })
		r.config.Tiering.LocalBytes = 1
		r.restart()
		r.service.Close()
		r.bucket.SetFaults(nil)
		time.Sleep(10 * maxBackoff)
		supplied := r.bucket.Keys(prefix.Prefix() + bucket.Name{}.String()[:17])
		if start := r.partition().Log().LocalStart(); start == 0 || start > bad.Base || len(supplied) != 1 {
			r.t.Fatalf("the local start is %d with %+v bad; supplied %v", start, bad, supplied)
		}
		r.restart()
		r.awaitWhole()
		r.await(interval, "eviction", func() bool { return r.status().LocalStart > bad.Base })
	})
}

// A leader of release 0.3 takes a gap for an object, and deletes the objects that could fill it.
func TestNoGapBelowLevel7(t *testing.T) {
	withRig(t, func(r *rig) { r.level = feature.Level6 }, func(r *rig) {
		old, before := r.uploadAndEvict(), r.pointer()
		key := prefix.DataKey(old.Objects[1].Name)
		data, _ := r.bucket.Object(key)
		r.bucket.SetObject(key, nil)
		r.bucket.SetObject(prefix.ManifestKey(old.Name), nil)
		r.restart()
		if time.Sleep(5 * maxBackoff); r.pointer() != before || !strings.Contains(r.status().Failure, "level 7") {
			r.t.Fatalf("%+v", r.status())
		}
		r.bucket.SetObject(key, data)
		r.awaitWhole()
	})
}

func TestRemovalWaitsForTheRecordsOfABadObject(t *testing.T) {
	withRig(t, nil, func(r *rig) {
		const live, down = 2, 3
		bad, id := r.uploadAndEvict().Objects[0], r.partition().ID()
		want := func(when string, removable ...bool) {
			r.t.Helper()
			got := []bool{r.service.MayRemove(r.partition(), live, false), r.service.MayRemove(r.partition(), down, true)}
			if !slices.Equal(got, removable) {
				r.t.Fatalf("%s: the live and the stopped replica may be removed: %v", when, got)
			}
		}
		want("without a fault", true, true)
		r.bucket.SetObject(prefix.DataKey(bad.Name), nil)
		r.service.Found(live, Finding{ID: id, Bad: []bucket.Name{bad.Name}})
		want("after a follower's read", false, false)
		r.await(interval, "the mark", func() bool { return len(r.confirmer.Findings()) == 1 })
		r.restart()
		want("after a restart", false, false)
		time.Sleep(interval)
		want("after the listing", false, false)
		r.service.Found(live, r.confirmer.Findings()[0])
		want("after the live replica has reported", true, false)
		time.Sleep(downPatience)
		want("much later", true, true)
	})
}
