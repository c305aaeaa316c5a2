package backup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
)

// uploadCopy uploads the offsets below 12 but the removed ones, in objects of random lengths, and returns all keys.
func uploadCopy(t *testing.T, rng *rand.Rand, store bucket.Store, term uint64, state bucket.State, removed ...kafkaproto.Offset) (keys []string) {
	m := &bucket.Manifest{Partition: bucket.Partition{Topic: orders}, State: state, Name: bucket.Name{Term: term, Counter: 1}, Epochs: []bucket.Epoch{{Epoch: 1}}}
	for m.End < 12 {
		in := remote.Input{Base: m.End, Next: min(m.End+kafkaproto.Offset(3+3*rng.IntN(2)), 12)}
		in.Scan = func(visit func(batch.Batch) error) (err error) {
			for at := in.Base; at < in.Next && err == nil; at++ {
				builder := batch.NewBuilder(batch.BuilderOptions{})
				builder.Add(batch.Record{Value: []byte("v")})
				var b batch.Batch
				if b, err = builder.Build(); err == nil && !slices.Contains(removed, at) {
					b.SetBaseOffset(at)
					b.SetLeaderEpoch(1)
					err = visit(b)
				}
			}
			return err
		}
		o, err := remote.PutObject(t.Context(), store, m.Partition, m.Name, in)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, m.Partition.DataKey(m.Name))
		m.Name.Counter, m.Objects, m.End = m.Name.Counter+1, append(m.Objects, o), o.Next
	}
	if _, err := remote.PutManifest(t.Context(), store, m); err != nil {
		t.Fatal(err)
	}
	return append(keys, m.Partition.ManifestKey(m.Name))
}

// A topic has stopped being compacted. The backup has a value and its tombstone, and the renewal has neither. A copy of the
// bucket has any part of both.
func TestRestoreJoinsNoBackupToItsRenewal(t *testing.T) {
	for seed := range uint64(1000) {
		value, tombstone := kafkaproto.Offset(seed%2), kafkaproto.Offset(9+seed%3) // also the first and last offsets of objects
		synctest.Test(t, func(t *testing.T) {
			rng, store, p := rand.New(rand.NewPCG(seed, 0)), new(remotetest.Bucket), bucket.Partition{Topic: orders}
			for _, key := range uploadCopy(t, rng, store, 1, bucket.Backup) {
				damage(t, rng, store, key, 4)
			}
			whole := true
			for _, key := range uploadCopy(t, rng, store, 2, bucket.Tiered, value, tombstone) {
				whole = damage(t, rng, store, key, 4) && whole
			}
			s, found := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{store}}}, new(stored)
			if err := s.resolve(t.Context(), p, found, bucket.Tiered); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if whole && found.loss != "" {
				t.Fatalf("seed %d: the renewal is whole, but %s", seed, found.loss)
			}
			if found.replacement == nil || found.pointer.End <= tombstone || found.loss != "" && found.readable.Term < 2 {
				return
			}
			has := make(map[kafkaproto.Offset]bool)
			for _, o := range slices.DeleteFunc(slices.Clone(found.replacement.Objects), found.lacks) {
				err := remote.ScanObject(t.Context(), store, p, o, func(b batch.Batch) error { has[b.BaseOffset()] = true; return nil })
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			if has[value] && !has[tombstone] {
				t.Fatalf("seed %d: the deleted key is back, with loss %q: %+v", seed, found.loss, found.replacement)
			}
		})
	}
}

// Releases before feature level 8 compact the values that a transaction has replaced, and then upload a part of it.
func TestSplitTransactionOfAnEarlierBackupNeedsConsent(t *testing.T) {
	for state, losses := range map[bucket.State]int{bucket.Tiered: 0, bucket.Backup: 1} {
		p := planOf(t, `"remote.storage.enable":"true"`, "", &stored{pointer: bucket.Pointer{State: state, End: 100}, split: true})
		if len(p.losses) != losses {
			t.Errorf("at level %d, a manifest of state %v has the losses %v", p.old.FeatureLevel(), state, p.losses)
		}
	}
}

// Without any manifest, one removed record at any offset of any object shows the compaction.
func TestCompactedObjectsWithoutAManifestNeedConsent(t *testing.T) {
	for removed := range kafkaproto.Offset(13) { // the log ends before the last
		synctest.Test(t, func(t *testing.T) {
			store := new(remotetest.Bucket)
			keys := uploadCopy(t, rand.New(rand.NewPCG(0, 0)), store, 1, bucket.Tiered, removed)
			store.SetObject(keys[len(keys)-1], nil)
			s, found := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{store}}}, new(stored)
			err := s.resolve(t.Context(), bucket.Partition{Topic: orders}, found, bucket.Tiered)
			if err != nil || (found.loss != "") != (removed < 12) {
				t.Errorf("without offset %d: %v, and the loss is %q", removed, err, found.loss)
			}
		})
	}
}
