package tiering

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

func TestAgedManifest(t *testing.T) {
	manifest := func(term, counter uint64, modifiedMs int64) entry {
		return entry{name: bucket.Name{Term: term, Counter: counter}, manifest: true, modifiedMs: modifiedMs}
	}
	first, second, own := manifest(1, 2, 10), manifest(2, 1, 20), manifest(9, 1, 30)
	restored := manifest(5, FirstRewritten+1, 25)
	late := second
	late.late = true

	for name, c := range map[string]struct {
		listing []entry
		aged    Aged
		want    bucket.Name
	}{
		"no backup":         {listing: []entry{first, second, own}},
		"stated":            {listing: []entry{first, second, own}, aged: Aged{Manifest: second.name}, want: second.name},
		"already deleted":   {listing: []entry{second, own}, aged: Aged{Manifest: first.name}},
		"late":              {listing: []entry{first, late, own}, aged: Aged{Manifest: late.name}},
		"before a restore":  {listing: []entry{first, restored, own}, aged: Aged{Manifest: first.name}},
		"of a restore":      {listing: []entry{first, restored, own}, aged: Aged{Manifest: restored.name}, want: restored.name},
		"untiered":          {listing: []entry{first, second, own}, aged: Aged{UntieredMs: 30}, want: second.name},
		"without its times": {listing: []entry{manifest(1, 2, -1), own}, aged: Aged{UntieredMs: 30}},
	} {
		if got := agedManifest(c.listing, c.aged); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// A rebuild prefers the newest objects, even if an earlier manifest shows them as garbage.
func TestObjectOfARebuildWaitsForTheDeleteDelay(t *testing.T) {
	const delay = 15 * time.Minute
	withRig(t, nil, func(r *rig) {
		old := r.uploadAndEvict()
		r.remote.Store(&config.Remote{UploadInterval: interval, DeleteDelay: delay})
		in, err := remote.MergeInput(r.t.Context(), r.bucket, prefix, old.Objects[:2])
		r.must(err)
		stray, err := remote.PutObject(r.t.Context(), r.bucket, prefix, bucket.Name{Term: old.Name.Term, Counter: 1000}, in)
		r.must(err)

		r.restart()
		r.produce(1)
		r.awaitUpload(2 * interval)
		aged := Aged{Manifest: r.pointer().Manifest}
		agedAt := time.Now().Add(delay)
		time.Sleep(delay / 2)

		r.produce(1)
		r.awaitUpload(2 * interval)
		lost := r.pointer().Manifest
		r.bucket.SetObject(prefix.ManifestKey(lost), nil)
		r.restart()
		r.await(5*maxBackoff, "the rebuild", func() bool { return r.pointer().Manifest != lost })
		used := r.manifest().Objects[0]
		if used.Next != stray.Next {
			r.t.Fatalf("the rebuild chose %+v instead of %+v", used, stray)
		}

		_, err = r.partition().DeleteRecords(used.Next)
		r.must(err)
		deadline := time.Now().Add(delay)
		time.Sleep(time.Until(agedAt))
		r.aged = func(kafkaproto.PartitionID) Aged { return aged }
		r.restart()

		time.Sleep(time.Until(deadline) - time.Second)
		if _, ok := r.bucket.Object(prefix.DataKey(used.Name)); !ok {
			r.t.Fatal("the trimmed object was deleted before the delay had passed")
		}
		time.Sleep(delay)
		r.awaitNoGarbage()
	})
}
