package remote_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
)

// crcBucket takes a CRC instead of an MD5.
type crcBucket struct{ remotetest.Bucket }

func (*crcBucket) VerifiesCRC(context.Context) bool { return true }

func outlineOf(all []batch.Batch) *remote.Outline {
	o := new(remote.Outline)
	for _, b := range all {
		o.Add(b.Header())
	}
	return o
}

func TestTheDigestChangesOnlyTheNumberOfReads(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var all []batch.Batch
		for n := range 1 + rng.IntN(12) {
			all = append(all, batches(kafkaproto.Offset(5*n), 1, 1+rng.IntN(5), rng.IntN(1<<rng.IntN(20)))...)
		}
		in, reads, wantReads := input(remote.Input{Outline: outlineOf(all)}, 0, all), 0, 1
		switch seed % 3 {
		case 1:
			in.Fields, wantReads = byKey.Fields, 2
		case 2:
			in.Outline, wantReads = nil, 2
		}
		withMD5, withCRC, name := new(remotetest.Bucket), new(crcBucket), bucket.Name{Term: 1}
		want := must(remote.PutObject(t.Context(), withMD5, bucket.Partition{}, name, in))
		scan := in.Scan
		in.Scan = func(visit func(batch.Batch) error) error { reads++; return scan(visit) }
		got := must(remote.PutObject(t.Context(), withCRC, bucket.Partition{}, name, in))
		wantData, _ := withMD5.Object(bucket.Partition{}.DataKey(name))
		gotData, _ := withCRC.Object(bucket.Partition{}.DataKey(name))
		if got != want || !bytes.Equal(gotData, wantData) || reads != wantReads {
			t.Errorf("seed %d: %+v after %d reads, want %+v after %d and the same bytes", seed, got, reads, want, wantReads)
		}
		if err := remote.VerifyObject(t.Context(), withCRC, bucket.Partition{}, got); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestOneReadWritesNothingThatDiffersFromTheOutline(t *testing.T) {
	t.Parallel()
	good := batches(10, 3, 2, 10)
	rejected := func(what string, base kafkaproto.Offset, outlined, read []batch.Batch) {
		t.Helper()
		store, in := new(crcBucket), input(remote.Input{Outline: outlineOf(outlined), Next: 16}, base, read)
		if _, err := remote.PutObject(t.Context(), store, bucket.Partition{}, bucket.Name{Term: 1}, in); err == nil || len(store.Keys("")) > 0 {
			t.Errorf("%s: %v, and the bucket has %v", what, err, store.Keys(""))
		}
	}
	for at := range good[1] {
		changed := slices.Clone(good)
		changed[1] = good[1].Clone()
		changed[1][at] ^= 1
		rejected("a byte that changed after the outline", 10, good, changed)
		if at >= 17 { // from the CRC on
			rejected("a byte that was corrupt before it", 10, changed, changed)
		}
	}
	swapped := []batch.Batch{good[1], good[0], good[2]}
	rejected("batches out of order", 10, swapped, swapped)
	rejected("a batch before the range", 12, good, good)
	rejected("a missing batch", 10, good, good[:2])
	rejected("another valid batch", 10, good, []batch.Batch{good[0], good[2], good[2]})
}
