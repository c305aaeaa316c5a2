package store

import (
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/vfs"
)

// testSeed has records at offsets 2, 5 and 6. The last two belong to transactions that end after offset 9.
func testSeed(state bucket.State, voters uint64) Seed {
	inTxn := func(id kafkaproto.ProducerID, value string) batch.Batch {
		b := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: id}, Transactional: true})
		b.Add(batch.Record{Timestamp: testStart.UnixMilli(), Value: []byte(value)})
		return must(b.Build())
	}
	batches, size := []batch.Batch{values(testStart.UnixMilli(), "plain"), inTxn(7, "split"), inTxn(8, "committed")}, 0
	for n, offset := range []kafkaproto.Offset{2, 5, 6} {
		batches[n].SetBaseOffset(offset)
		batches[n].SetLeaderEpoch(3)
		size += len(batches[n])
	}
	return Seed{
		Replica: 1, Voters: voters, Term: 10_003, CRC: 9,
		Manifest: &bucket.Manifest{
			Name: bucket.Name{Term: 3, Counter: 2}, State: state, WrittenMs: testStart.UnixMilli(), LogStart: 1, End: 9,
			Objects:  []bucket.Object{{Name: bucket.Name{Term: 3, Counter: 1}, Next: 9, Bytes: int64(size)}},
			Epochs:   []bucket.Epoch{{Epoch: 3}},
			Crossing: []bucket.Crossing{{Producer: 7, First: 5, Committed: true}, {Producer: 8, First: 6, Committed: true, Whole: true}},
		},
		Scan: func(_ bucket.Object, visit func(batch.Batch) error) error {
			for _, b := range batches {
				if err := visit(b); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func openUnseeded(t *testing.T, fsys vfs.FS) (*Store, *Log) {
	s := openStore(t, testOptions(t, fsys, clock.NewManual(testStart)))
	if err := s.RaiseFormat(feature.Level6); err != nil {
		t.Fatal(err)
	}
	return s, must(s.OpenLog(testID(1), testTP(1), Config{SegmentBytes: 160}))
}

func checkSeeded(t *testing.T, l *Log, seed Seed) {
	t.Helper()
	m := seed.Manifest
	start, local, end, pointer := m.LogStart, m.LogStart, m.End+2, m.Pointer(seed.CRC)
	switch m.State {
	case bucket.Off:
		start, local, end, pointer = m.End, m.End, m.End, bucket.Pointer{}
	case bucket.Tiered:
		local = m.End
	}
	if !l.Seeded(seed) || l.StartOffset() != start || l.LocalStart() != local || l.HighWatermark() != end || l.EndOffset() != end || l.Remote() != pointer {
		t.Fatalf("seeded %t, offsets %d, %d, %d and %d, pointer %+v", l.Seeded(seed), l.StartOffset(), l.LocalStart(), l.HighWatermark(), l.EndOffset(), l.Remote())
	}
	if m.State != bucket.Backup {
		return
	}
	var offsets []kafkaproto.Offset
	for _, r := range readAll(t, l, start) {
		offsets = append(offsets, r.off)
	}
	var aborted []kafkaproto.Offset
	for _, seg := range l.list.Local() {
		for _, txn := range must(seg.Aborted()) {
			aborted = append(aborted, txn.FirstOffset, txn.LastOffset)
		}
	}
	if !slices.Equal(offsets, []kafkaproto.Offset{2, 5, 6}) || !reflect.DeepEqual(aborted, []kafkaproto.Offset{5, 9}) {
		t.Fatalf("records at %v, aborted %v", offsets, aborted)
	}
}

// TestSeedCrash loses power during a seed, and then repeats it.
func TestSeedCrash(t *testing.T) {
	for n, seed := range []Seed{testSeed(bucket.Backup, 3), testSeed(bucket.Tiered, 1), testSeed(bucket.Tiered, 3), testSeed(bucket.Off, 1)} {
		for op, hit := n, true; hit; op += 4 {
			power := vfs.PowerLoss(uint64(op))
			fsys := vfs.Inject(power)
			s, l := openUnseeded(t, fsys)
			var left atomic.Int64
			left.Store(int64(op))
			fsys.Hook(func(o vfs.Op, _ string) error {
				if o&mutating != 0 && left.Add(-1) < 0 {
					return vfs.ErrCrashed
				}
				return nil
			})
			err := l.Seed(seed)
			if hit = left.Load() < 0; !hit && err != nil {
				t.Fatal(err)
			}
			power = power.Crash(vfs.PowerCrash)
			_ = s.Close() // it has crashed
			s, l = openUnseeded(t, power)
			if !hit {
				checkSeeded(t, l, seed)
			}
			if err := l.Seed(seed); err != nil {
				t.Fatalf("seed %d after a crash at operation %d: %v", n, op, err)
			}
			checkSeeded(t, l, seed)
			if seed.Voters == 1 {
				l = openLog(t, s, 1, Config{})
				if appendTo(t, l, values(0, "next")); uint64(l.Term()) != seed.Term+1 {
					t.Fatalf("a single replica continues in term %d", l.Term())
				}
			}
			closeStore(t, s)
		}
	}
}

func TestSeedKeepsExistingRecords(t *testing.T) {
	s, _ := openUnseeded(t, vfs.PowerLoss(1))
	defer closeStore(t, s)
	l := openLog(t, s, 1, Config{})
	appendTo(t, l, values(0, "mine"))
	if err := l.Seed(testSeed(bucket.Tiered, 1)); err == nil {
		t.Error("a seed replaced a record")
	}
}
