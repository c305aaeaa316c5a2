package backup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

// leaderModel changes a partition in the bucket as its leader does.
type leaderModel struct {
	t     *testing.T
	rng   *rand.Rand
	store *remotetest.Bucket
	head  bucket.Manifest
	// records are the offsets in each object that exists.
	records   map[bucket.Name][]kafkaproto.Offset
	manifests []bucket.Manifest
}

func (l *leaderModel) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *leaderModel) put(base, next kafkaproto.Offset, offsets []kafkaproto.Offset, firstWrittenMs int64) bucket.Object {
	scan := func(visit func(batch.Batch) error) error {
		for _, offset := range offsets {
			builder := batch.NewBuilder(batch.BuilderOptions{BaseOffset: offset})
			builder.Add(batch.Record{Value: []byte("v")})
			b, err := builder.Build()
			l.must(err)
			b.SetBaseOffset(offset)
			if err := visit(b); err != nil {
				return err
			}
		}
		return nil
	}
	l.head.Name.Counter++
	in := remote.Input{Base: base, Next: next, Scan: scan, FirstWrittenMs: firstWrittenMs}
	o, err := remote.PutObject(l.t.Context(), l.store, l.head.Partition, l.head.Name, in)
	l.must(err)
	l.records[o.Name] = offsets
	return o
}

func (l *leaderModel) recordsOf(objects []bucket.Object) (offsets []kafkaproto.Offset) {
	for _, o := range objects {
		offsets = append(offsets, l.records[o.Name]...)
	}
	return offsets
}

// fresh returns the offsets of new records, and advances the end.
func (l *leaderModel) fresh() (offsets []kafkaproto.Offset) {
	for range 1 + l.rng.IntN(3) {
		offsets = append(offsets, l.head.End)
		l.head.End++
	}
	return offsets
}

func (l *leaderModel) step() {
	m := &l.head
	m.WrittenMs++
	m.Objects = slices.Clone(m.Objects)
	switch kind := l.rng.IntN(8); {
	case kind == 0 && len(m.Objects) > 1: // a merge
		run := m.Objects[l.rng.IntN(len(m.Objects)-1):]
		merged := l.put(run[0].Base, m.End, l.recordsOf(run), run[0].FirstWrittenMs)
		m.Objects = append(m.Objects[:len(m.Objects)-len(run)], merged)
	case kind == 1: // a trim
		m.LogStart += kafkaproto.Offset(l.rng.Int64N(int64(m.End-m.LogStart) + 1))
		m.Objects = m.Objects[endingAfter(m.Objects, m.LogStart):]
	case kind == 2 && m.State == bucket.Backup: // a renewal
		kept := slices.DeleteFunc(l.recordsOf(m.Objects), func(o kafkaproto.Offset) bool { return o < m.LogStart || l.rng.IntN(2) == 0 })
		kept = append(kept, l.fresh()...)
		m.Objects = []bucket.Object{l.put(m.LogStart, m.End, kept, m.WrittenMs)}
	case kind == 3: // a trim of records that are not uploaded
		l.fresh()
		m.LogStart = m.End
		m.Objects = nil
		fallthrough
	default:
		offsets := l.fresh()
		m.Objects = append(m.Objects, l.put(offsets[0], m.End, offsets, m.WrittenMs))
	}

	m.Name.Counter++
	_, err := remote.PutManifest(l.t.Context(), l.store, m)
	l.must(err)
	l.manifests = append(l.manifests, *m)
}

// sweep deletes what precedes a manifest and is not in it.
func (l *leaderModel) sweep(m bucket.Manifest) {
	for name := range l.records {
		if name.Compare(m.Name) < 0 && !slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return o.Name == name }) {
			l.must(l.store.Delete(l.t.Context(), m.Partition.DataKey(name)))
			delete(l.records, name)
		}
	}
	for _, old := range l.manifests {
		if old.Name.Compare(m.Name) < 0 {
			l.must(l.store.Delete(l.t.Context(), m.Partition.ManifestKey(old.Name)))
		}
	}
}

// restoredManifest returns the manifest with which the partition continues.
func (l *leaderModel) restoredManifest(s *Service, h holding) *bucket.Manifest {
	ctx, p := l.t.Context(), l.head.Partition
	all, err := s.listUnder(ctx, topicsPrefix)
	l.must(err)
	found := all[p.Topic][p.Index]
	l.must(s.resolve(ctx, p, found, l.head.State))
	l.must(s.addEarlier(ctx, found, found.used, h))

	seed := meta.Seed{Term: 10_001, Manifest: found.newest.String()}
	if found.replacement != nil {
		l.must(s.stageOne(ctx, found, &seed))
	}
	name, _ := bucket.ParseName(seed.Manifest)
	m, _, err := s.readManifest(ctx, p, name)
	l.must(err)
	if m.End != l.head.End || m.LogStart != found.logStart || m.State != l.head.State {
		l.t.Fatalf("the seed is %+v, the plan starts at %d, and the newest manifest is %+v", m, found.logStart, l.head)
	}
	return m
}

// restore returns the log start and the records with which the partition continues.
func (l *leaderModel) restore(s *Service, h holding) (start kafkaproto.Offset, offsets []kafkaproto.Offset) {
	m := l.restoredManifest(s, h)
	for _, o := range m.Objects {
		l.must(remote.ScanObject(l.t.Context(), l.store, m.Partition, o, func(b batch.Batch) error {
			if b.Count() > 0 {
				offsets = append(offsets, b.BaseOffset())
			}
			return nil
		}))
	}
	return m.LogStart, offsets
}

// After any changes and sweeps, a backup brings back each of its records and each later one that a manifest has named
// since, if that manifest exists. The list calls the backup intact only if none of its own records is missing.
func TestEarlierBackupBringsBackWhatExists(t *testing.T) {
	for seed := range uint64(600) {
		synctest.Test(t, func(t *testing.T) {
			l := &leaderModel{t: t, rng: rand.New(rand.NewPCG(seed, 0)), store: new(remotetest.Bucket)}
			l.records = make(map[bucket.Name][]kafkaproto.Offset)
			l.head = bucket.Manifest{Partition: bucket.Partition{Topic: orders}, Name: bucket.Name{Term: 1}}
			l.head.State = []bucket.State{bucket.Tiered, bucket.Backup}[seed%2]
			for range 2 + l.rng.IntN(10) {
				l.step()
			}
			chosen, oldest := l.rng.IntN(len(l.manifests)), l.rng.IntN(len(l.manifests))
			stated := l.manifests[chosen]
			held := l.recordsOf(stated.Objects)
			l.sweep(l.manifests[oldest])

			s := &Service{o: Options{Env: host.Env{Clock: clock.System}, Bucket: ownedBucket{l.store}}}
			h := holding{upload: upload{manifest: stated.Name, start: stated.LogStart, end: stated.End}, timeMs: stated.WrittenMs, stated: true}
			remains, err := s.readRemains(t.Context(), topicsPrefix)
			l.must(err)
			if seed%5 == 0 && oldest <= chosen { // a backup below feature level 8
				h = holding{timeMs: stated.WrittenMs}
			}
			start, got := l.restore(s, h)
			lacks := func(offset kafkaproto.Offset) bool {
				return offset >= stated.LogStart && (offset < start || !slices.Contains(got, offset))
			}

			for _, m := range l.manifests[max(chosen, oldest):] {
				if want := l.recordsOf(m.Objects); slices.ContainsFunc(want, lacks) {
					t.Fatalf("seed %d: manifest %s has %v, and the restore has %v from %d", seed, m.Name, want, got, start)
				}
			}
			if start < stated.LogStart || len(slices.Compact(slices.Clone(got))) != len(got) || !slices.IsSorted(got) {
				t.Fatalf("seed %d: the backup starts at %d, and the restore has %v from %d", seed, stated.LogStart, got, start)
			}
			intact := remains[l.head.Partition].has(h)
			if h.start < h.end && ((intact && slices.ContainsFunc(held, lacks)) || (!intact && oldest <= chosen)) {
				t.Fatalf("seed %d: intact is %t; the backup held %v, and the restore has %v from %d", seed, intact, held, got, start)
			}
		})
	}
}

func TestPatchEndsCrossingTransactions(t *testing.T) {
	p := patch{base: 10, next: 15, crossing: []bucket.Crossing{{Producer: 1, Committed: true}, {Producer: 2}, {Producer: 3}}}
	aborted := []segment.AbortedTxn{{ProducerID: 2, LastOffset: 4}, {ProducerID: 2, LastOffset: 10}, {ProducerID: 3, LastOffset: 15}}

	var got []string
	for _, b := range p.fill(p.markers(aborted, 0)) {
		got = append(got, fmt.Sprintf("%d-%d:%d", b.BaseOffset(), b.LastOffset(), b.ProducerID()))
	}
	if want := []string{"10-10:2", "11-11:1", "12-14:-1"}; !slices.Equal(got, want) {
		t.Errorf("the offsets and producers are %v, want %v", got, want)
	}
}
