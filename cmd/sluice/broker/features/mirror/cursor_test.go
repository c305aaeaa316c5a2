package mirror

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func check(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func build(t rapid.TB, o batch.BuilderOptions, values ...string) batch.Batch {
	b := batch.NewBuilder(o)
	for i, v := range values {
		b.Add(batch.Record{Timestamp: int64(1000 + i), Value: []byte(v), Headers: []batch.RecordHeader{{Key: "h", Value: []byte(v)}}})
	}
	out, err := b.Build()
	check(t, err)
	return out
}

// contents lists the records of batches with everything that a mirror must keep.
func contents(t rapid.TB, batches []batch.Batch) (all []string) {
	for _, b := range batches {
		check(t, b.VerifyCRC())
		_, err := b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
			all = append(all, fmt.Sprint(r.Offset, r.Timestamp, string(r.Key), "=", string(r.Value), r.Key == nil, r.Value == nil, r.HeaderCount(), b.Attributes()))
			return true, nil
		})
		check(t, err)
	}
	return all
}

// compactedLog is a source partition with gaps, emptied batches and transactions of one producer.
type compactedLog struct {
	bounds
	batches []batch.Batch
	aborted map[kafkaproto.Offset]bool // by the last offset of each transactional batch whose transaction has ended
}

func drawLog(t *rapid.T) *compactedLog {
	l := &compactedLog{aborted: map[kafkaproto.Offset]bool{}}
	l.start = rapid.SampledFrom([]kafkaproto.Offset{0, 7, fillerSpan, 18*fillerSpan + 3}).Draw(t, "start")
	l.end = l.start
	var open []kafkaproto.Offset
	for n := range rapid.IntRange(0, 20).Draw(t, "batches") {
		o := batch.BuilderOptions{Codec: rapid.SampledFrom([]batch.Codec{batch.None, batch.Snappy}).Draw(t, "codec"), LeaderEpoch: 99}
		kind := rapid.SampledFrom([]string{"plain", "transactional", "commit", "abort", "emptied"}).Draw(t, "kind")
		if kind == "transactional" {
			o.Transactional, o.Producer = true, &batch.Producer{ID: 5, BaseSequence: int32(n * 10)}
		}
		b := build(t, o, fmt.Sprint(n), "x")
		switch kind {
		case "emptied":
			b = b.Emptied()
		case "commit", "abort":
			b = batch.Control(map[string]batch.ControlKind{"commit": batch.Commit, "abort": batch.Abort}[kind], 0, 5, 0, 1000)
			for _, offset := range open {
				l.aborted[offset] = kind == "abort"
			}
			open = nil
		}
		b.SetBaseOffset(l.end + rapid.SampledFrom([]kafkaproto.Offset{0, 0, 1, 500, fillerSpan - 3, fillerSpan + 1}).Draw(t, "gap"))
		if l.batches, l.end = append(l.batches, b), b.NextOffset(); o.Transactional {
			open = append(open, b.LastOffset())
		}
	}
	return l
}

// fetch returns at least one batch if there is one, and then up to extra bytes.
func (l *compactedLog) fetch(from kafkaproto.Offset, extra int) []byte {
	i := slices.IndexFunc(l.batches, func(b batch.Batch) bool { return b.LastOffset() >= from })
	if i < 0 {
		return nil
	}
	all := slices.Concat(l.batches[i:]...)
	return all[:min(len(all), len(l.batches[i])+extra)]
}

// replica is a mirrored log on a disk that can lose power.
type replica struct {
	disk   *vfs.PowerFS
	store  *store.Store
	log    *store.Log
	cursor *cursor
	boots  int
}

func (r *replica) open(t rapid.TB) {
	var err error
	r.boots++
	r.store, err = store.Open(store.Options{
		FS: r.disk, Dir: "/data", Clock: clock.NewManual(time.UnixMilli(2000)), Logger: slog.New(slog.DiscardHandler),
		Manual: true, BootID: fmt.Sprint(r.boots), Journal: journal.Options{ExtendBytes: 16 << 10},
	})
	check(t, err)
	r.log, err = r.store.OpenLog(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}, kafkaproto.TopicPartition{Topic: "t"},
		store.Config{Strict: true, Mirrored: true, SegmentBytes: 600})
	check(t, err)
	check(t, r.log.Offline())
	check(t, r.store.StartSolo(r.log))
	r.commit()
	r.cursor, err = openCursor(r.log)
	check(t, err)
}

func (r *replica) commit() {
	r.store.Step()
	r.log.Commit(r.log.HighWatermarkBound())
}

func (r *replica) losePower(t rapid.TB) {
	durable := r.log.HighWatermark()
	r.disk = r.disk.Crash(vfs.PowerCrash)
	_ = r.store.Close() // its disk is gone
	if r.open(t); r.log.EndOffset() < durable {
		t.Fatalf("the log ends at %d after a power loss, and %d was committed", r.log.EndOffset(), durable)
	}
}

var asMirror = store.AppendOptions{Producer: producer.CheckOptions{Origin: producer.Mirror}}

func (r *replica) copyFrom(t rapid.TB, l *compactedLog, extra int) error {
	if err := r.cursor.reposition(l.bounds); err != nil {
		return err
	}
	batches, err := r.cursor.accept(l.fetch(r.cursor.next, extra), l.bounds)
	if len(batches) > 0 && !r.cursor.verified() {
		t.Fatalf("the fetcher would drop %d batches, because the cursor is not verified", len(batches))
	}
	for _, b := range batches {
		_, err := r.log.Append(b, asMirror)
		check(t, err)
	}
	return err
}

func (r *replica) batches(t rapid.TB) (all []batch.Batch) {
	for next := r.log.StartOffset(); next < r.log.EndOffset(); {
		one, err := r.log.Read(next, 1, r.log.EndOffset(), true)
		check(t, err)
		b := make(batch.Batch, one.Len)
		_, err = one.File.ReadAt(b, one.Pos)
		check(t, err)
		one.Release()
		all, next = append(all, b), b.NextOffset()
	}
	return all
}

func TestGapsSurvivePowerLoss(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		source, r := drawLog(t), &replica{disk: vfs.PowerLoss(rapid.Uint64().Draw(t, "seed"))}
		r.open(t)
		defer func() { _ = r.store.Close() }()
		for step := 0; r.log.EndOffset() < source.end; step++ {
			check(t, r.copyFrom(t, source, rapid.IntRange(0, 400).Draw(t, "bytes")))
			switch event := rapid.IntRange(0, 2).Draw(t, "event"); {
			case step > 100:
				t.Fatalf("the copy is stuck at offset %d", r.log.EndOffset())
			case event == 1:
				r.commit()
				check(t, r.log.DeleteRecords(min(source.start, r.log.HighWatermark())))
			case event == 2 && r.boots < 5:
				r.losePower(t)
			}
		}
		r.commit()
		r.losePower(t)
		copied := r.batches(t)
		if got, want := contents(t, copied), contents(t, source.batches); !slices.Equal(got, want) || r.log.EndOffset() != source.end {
			t.Fatalf("the copy has %q and ends at %d, want %q and %d", got, r.log.EndOffset(), want, source.end)
		}
		for offset, want := range source.aborted {
			list, err := r.log.Aborted(offset, offset+1)
			if check(t, err); (len(list) == 1 && list[0].ProducerID == 5|foreignProducer) != want {
				t.Fatalf("offset %d is in the aborted transactions %v, want %t", offset, list, want)
			}
		}
	})
}

func TestGapLargerThanOneResponse(t *testing.T) {
	const far = 2 * fillersPerFetch * fillerSpan
	source := &compactedLog{bounds: bounds{0, far + 1}, batches: []batch.Batch{
		build(t, batch.BuilderOptions{}, "a"), build(t, batch.BuilderOptions{BaseOffset: far}, "b"),
	}}
	r := &replica{disk: vfs.PowerLoss(1)}
	r.open(t)
	defer func() { _ = r.store.Close() }()
	for range 3 {
		check(t, r.copyFrom(t, source, 1000))
	}
	if got, want := contents(t, r.batches(t)), contents(t, source.batches); !slices.Equal(got, want) {
		t.Errorf("the copy has %q, want %q", got, want)
	}
}

func TestCursorComparesWithSource(t *testing.T) {
	at := func(base kafkaproto.Offset, values ...string) batch.Batch {
		return build(t, batch.BuilderOptions{BaseOffset: base}, values...)
	}
	corrupt := at(2, "c")
	corrupt[len(corrupt)-1]++
	for name, c := range map[string]struct {
		bounds
		batches []batch.Batch
		want    string
	}{
		"unchanged":           {bounds{0, 3}, []batch.Batch{at(0, "a", "b"), at(2, "c")}, ""},
		"compacted":           {bounds{0, 10}, []batch.Batch{at(9, "c")}, ""},
		"deleted what it had": {bounds{2, 3}, []batch.Batch{at(2, "c")}, ""},
		"truncated":           {bounds{0, 1}, []batch.Batch{at(0, "a")}, "was truncated:"},
		"rewritten":           {bounds{0, 3}, []batch.Batch{at(0, "a", "z"), at(2, "c")}, "rewritten"},
		"other boundaries":    {bounds{0, 3}, []batch.Batch{at(0, "a", "b", "c")}, "rewritten"},
		"deleted more":        {bounds{3, 4}, []batch.Batch{at(3, "d")}, "deleted offsets 2 to 2"},
		"deleted everything":  {bounds{5, 5}, nil, "deleted offsets 2 to 4"},
		"corrupt":             {bounds{0, 3}, []batch.Batch{corrupt}, "corrupt"},
		"gap above the limit": {bounds{0, 1<<60 + 1}, []batch.Batch{at(1<<60, "c")}, "limit"},
	} {
		t.Run(name, func(t *testing.T) {
			r := &replica{disk: vfs.PowerLoss(1)}
			r.open(t)
			defer func() { _ = r.store.Close() }()
			check(t, r.copyFrom(t, &compactedLog{bounds: bounds{0, 2}, batches: []batch.Batch{at(0, "a", "b")}}, 0))
			r.commit()
			r.losePower(t)
			err := r.copyFrom(t, &compactedLog{bounds: c.bounds, batches: c.batches}, 1000)
			if c.want == "" && (err != nil || r.log.EndOffset() != c.end || len(r.batches(t)) != 2) {
				t.Errorf("error %v, log end %d, %d batches", err, r.log.EndOffset(), len(r.batches(t)))
			}
			if c.want != "" && (!isStop(err) || !strings.Contains(err.Error(), c.want) || r.log.EndOffset() != 2) {
				t.Errorf("error %v and log end %d, want %q and 2", err, r.log.EndOffset(), c.want)
			}
		})
	}
}

func TestMirroredLogHasOneWriter(t *testing.T) {
	r := &replica{disk: vfs.PowerLoss(1)}
	r.open(t)
	defer func() { _ = r.store.Close() }()
	if _, err := r.log.Append(batch.Control(batch.Abort, 0, 5, 0, 1), store.AppendOptions{}); err == nil {
		t.Error("accepted a local marker")
	}
	if _, err := r.log.Append(batch.Filler(1, 0), asMirror); err == nil {
		t.Error("accepted a batch at the wrong offset")
	}
	r.log.SetConfig(store.Config{})
	if _, err := r.log.Append(batch.Filler(0, 0), asMirror); err == nil {
		t.Error("accepted a mirrored batch after the promotion")
	}
}

// FuzzAccept checks that any response yields intact, consecutive batches.
func FuzzAccept(f *testing.F) {
	f.Add([]byte(build(f, batch.BuilderOptions{BaseOffset: 9}, "a")), int64(3), int64(10))
	f.Fuzz(func(t *testing.T, records []byte, start, end int64) {
		c, next := cursor{fresh: true}, kafkaproto.Offset(0)
		batches, _ := c.accept(slices.Clone(records), bounds{kafkaproto.Offset(start), kafkaproto.Offset(end)})
		for _, b := range batches {
			if check(t, b.VerifyCRC()); b.BaseOffset() != next {
				t.Fatalf("a batch begins at offset %d, want %d", b.BaseOffset(), next)
			}
			next = b.NextOffset()
		}
	})
}
