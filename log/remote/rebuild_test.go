package remote_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

// history is a log with one record or marker per batch.
type history struct {
	batches []batch.Batch
	aborted []segment.AbortedTxn
	txns    []historyTxn
}

type historyTxn struct {
	bucket.Crossing
	marker kafkaproto.Offset
}

func newHistory(rng *rand.Rand, n kafkaproto.Offset) (h history) {
	open, epoch := map[kafkaproto.ProducerID]kafkaproto.Offset{}, kafkaproto.LeaderEpoch(1)
	for off := kafkaproto.Offset(0); off < n || len(open) > 0; off++ {
		id := kafkaproto.ProducerID(1 + rng.IntN(4))
		first, began := open[id]
		b := batches(off, 1, 1, rng.IntN(40))[0]
		if began && (off >= n || rng.IntN(4) == 0) {
			txn, kind := historyTxn{bucket.Crossing{Producer: id, First: first, Committed: rng.IntN(2) == 0}, off}, batch.Commit
			if !txn.Committed {
				kind, h.aborted = batch.Abort, append(h.aborted, segment.AbortedTxn{ProducerID: id, FirstOffset: first, LastOffset: off})
			}
			delete(open, id)
			b, h.txns = batch.Control(kind, 0, id, 0, 1), append(h.txns, txn)
		} else if off < n && rng.IntN(2) == 0 {
			builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: id}, Transactional: true})
			builder.Add(batch.Record{Timestamp: rng.Int64N(100), Value: []byte("SLOB")})
			if b = must(builder.Build()); !began {
				open[id] = off
			}
		}
		epoch += kafkaproto.LeaderEpoch(rng.IntN(20) / 19)
		b.SetBaseOffset(off)
		b.SetLeaderEpoch(epoch)
		h.batches = append(h.batches, b)
	}
	return h
}

func (h history) manifest(objects []bucket.Object) *bucket.Manifest {
	m := &bucket.Manifest{Objects: objects, End: objects[len(objects)-1].Next}
	for i, b := range h.batches[:m.End] {
		if i == 0 || b.LeaderEpoch() != h.batches[i-1].LeaderEpoch() {
			m.Epochs = append(m.Epochs, bucket.Epoch{Epoch: b.LeaderEpoch(), Start: b.BaseOffset()})
		}
	}
	for _, txn := range h.txns {
		if txn.First < m.End && txn.marker >= m.End {
			m.Crossing = append(m.Crossing, txn.Crossing)
		}
	}
	slices.SortFunc(m.Crossing, func(a, b bucket.Crossing) int { return int(a.Producer - b.Producer) })
	return m
}

func withoutTimes(m *bucket.Manifest) *bucket.Manifest {
	for i := range m.Objects {
		m.Objects[i].FirstWrittenMs, m.Objects[i].WrittenMs = 0, 0
	}
	m.WrittenMs = 0
	return m
}

func TestRebuildFindsTheLostManifestAmongGarbage(t *testing.T) {
	for seed := range uint64(60) {
		rng, store := rand.New(rand.NewPCG(seed, 0)), new(remotetest.Bucket)
		h, names := newHistory(rng, 200), uint64(0)
		put := func(base, next kafkaproto.Offset) bucket.Object {
			in := remote.Input{Aborted: h.aborted, ChunkBytes: 500, Fields: []keyindex.Field{keyindex.Key}[:rng.IntN(2)]}
			names++
			name := bucket.Name{Term: 100, Counter: names}
			return must(remote.PutObject(t.Context(), store, bucket.Partition{}, name, input(in, base, h.batches[base:next])))
		}
		var objects []bucket.Object
		var lost remote.Lost
		for end := kafkaproto.Offset(0); end < 150; end = objects[len(objects)-1].Next {
			next := end + 2 + kafkaproto.Offset(rng.IntN(40))
			if rng.IntN(3) == 0 { // an attempt without a manifest
				put(end, next-kafkaproto.Offset(rng.IntN(2)))
			}
			objects = append(objects, put(end, next))
			if n := len(objects); n > 1 && rng.IntN(3) == 0 { // a merge
				objects = append(objects[:n-2], put(objects[n-2].Base, next))
			}
			if rng.IntN(6) == 0 {
				lost.Earlier = h.manifest(slices.Clone(objects))
			}
		}
		want, x := h.manifest(objects), remote.Inspector{Store: store}
		if got := withoutTimes(must(x.Rebuild(t.Context(), lost))); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d:\n got %+v\nwant %+v", seed, got, want)
		}
	}
}

func TestRebuildLeavesGapsAndOmitsOverwrittenOffsets(t *testing.T) {
	store, p := new(remotetest.Bucket), bucket.Partition{}
	put := func(term uint64, base kafkaproto.Offset, count int) bucket.Object {
		all := batches(base, count, 1, 1)
		for _, b := range all {
			b.SetLeaderEpoch(kafkaproto.LeaderEpoch(term))
		}
		in := input(remote.Input{Fields: []keyindex.Field{keyindex.Key}}, base, all)
		return must(remote.PutObject(t.Context(), store, p, bucket.Name{Term: term, Counter: uint64(base)}, in))
	}
	first, corrupt, third := put(1, 0, 2000), put(1, 2000, 10), put(1, 2010, 10)
	put(1, 2020, 100)
	restored := put(9, 2020, 5)
	data, _ := store.Object(p.DataKey(corrupt.Name))
	data[70] ^= 1
	store.SetObject(p.DataKey(corrupt.Name), data)
	m := must((&remote.Inspector{Store: store}).Rebuild(t.Context(), remote.Lost{}))
	if m = withoutTimes(m); m.Validate() != nil || len(m.Objects) != 4 || !m.Objects[1].IsGap() ||
		m.Objects[0] != first || m.Objects[2] != third || m.Objects[3] != restored {
		t.Fatalf("%+v", m)
	}
}
