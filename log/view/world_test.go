package view

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const backoff = time.Second

// world is a partition that is written to at random, and a view of it.
type world struct {
	t       testing.TB
	rng     *rand.Rand
	fs      vfs.FS
	clk     *clock.Manual
	cleaned chan struct{}
	store   *store.Store
	log     *store.Log
	set     *Set
	view    *Partition
	filter  *selector.Filter
	stats   Stats

	config  store.Config
	seq     map[kafkaproto.ProducerID]int32
	aborted map[kafkaproto.Offset]bool // base offsets of batches that were
	inTxn   map[kafkaproto.ProducerID][]kafkaproto.Offset
	hw      kafkaproto.Offset
	fault   string
	schemas lateSchemas
}

// Handle implements slog.Handler: it waits for the cleaner's report.
func (w *world) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "cleaned log" {
		w.cleaned <- struct{}{}
	}
	return nil
}

// Enabled implements slog.Handler.
func (w *world) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (w *world) WithAttrs([]slog.Attr) slog.Handler { return w }

// WithGroup implements slog.Handler.
func (w *world) WithGroup(string) slog.Handler { return w }

func newWorld(t testing.TB, rng *rand.Rand, filter string, c store.Config) *world {
	f, err := selector.Compile(filter)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{
		t: t, rng: rng, fs: vfs.Memory(), clk: clock.NewManual(time.UnixMilli(1_700_000_000_000)), filter: f, config: c,
		cleaned: make(chan struct{}, 100),
		seq:     map[kafkaproto.ProducerID]int32{}, aborted: map[kafkaproto.Offset]bool{}, inTxn: map[kafkaproto.ProducerID][]kafkaproto.Offset{},
	}
	w.start()
	return w
}

func (w *world) start() {
	w.t.Helper()
	var err error
	w.store, err = store.Open(store.Options{
		FS: w.fs, Dir: "/data", Clock: w.clk, BootID: "boot", Logger: slog.New(w),
		Cleaner: store.CleanerOptions{Enabled: true, Backoff: backoff, DedupeBytes: 1 << 20},
		Schemas: func(string) selector.Schemas { return &w.schemas },
	})
	if err == nil {
		w.log, err = w.store.OpenLog(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}, kafkaproto.TopicPartition{Topic: "orders"}, w.config)
	}
	if err == nil {
		err = w.store.StartSolo(w.log)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.set = NewSet(Options{FS: w.fs, Dir: "/data", Clock: w.clk, Logger: slog.New(slog.DiscardHandler)})
	w.set.planFrom, w.set.share = 10, 1
	w.view = w.set.Open(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{2}}, w.filter, w.log, &w.stats)
}

func (w *world) stop() {
	w.t.Helper()
	w.set.Close()
	if err := w.store.Close(); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) append(b batch.Batch) store.Appended {
	w.t.Helper()
	a, err := w.log.Append(b, store.AppendOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	return a
}

// write appends a batch of a few records, in a transaction or not.
func (w *world) write() {
	pid := kafkaproto.ProducerID(w.rng.IntN(4))
	o := batch.BuilderOptions{Codec: batch.Codec(w.rng.IntN(5)), LeaderEpoch: -1}
	if pid > 0 {
		o.Transactional, o.Producer = true, &batch.Producer{ID: pid, BaseSequence: w.seq[pid]}
	}
	b := batch.NewBuilder(o)
	few := w.rng.IntN(3) == 0
	for range 1 + w.rng.IntN(8) {
		region := "us"
		if !few && w.rng.IntN(3) == 0 {
			region = "eu"
		}
		b.Add(batch.Record{
			Timestamp: w.clk.Now().UnixMilli() + int64(w.rng.IntN(50)), Key: fmt.Appendf(nil, "k%d", w.rng.IntN(30)),
			Value:   fmt.Appendf(nil, `{"n":%d,"pad":"%0*d"}`, w.rng.IntN(10), w.rng.IntN(300), 7),
			Headers: []batch.RecordHeader{{Key: "region", Value: []byte(region)}},
		})
	}
	sent, err := b.Build()
	if err != nil {
		w.t.Fatal(err)
	}
	a := w.append(sent)
	if pid > 0 {
		w.seq[pid] += sent.Count()
		w.inTxn[pid] = append(w.inTxn[pid], a.BaseOffset)
	}
	w.clk.Advance(time.Millisecond)
}

// finish ends a transaction.
func (w *world) finish() {
	pid := kafkaproto.ProducerID(1 + w.rng.IntN(3))
	if len(w.inTxn[pid]) == 0 {
		return
	}
	kind := batch.ControlKind(w.rng.IntN(2))
	for _, off := range w.inTxn[pid] {
		w.aborted[off] = kind == batch.Abort
	}
	w.inTxn[pid] = nil
	w.append(batch.Control(kind, 0, pid, 0, w.clk.Now().UnixMilli()))
}

func (w *world) commit() {
	w.t.Helper()
	if err := w.log.Flush(); err != nil {
		w.t.Fatal(err)
	}
	w.hw = w.log.EndOffset()
	w.log.Commit(w.hw)
}

func (w *world) source() Source { return Source{w.hw, w.log.LastStable(w.hw)} }

// clean has the log compacted, if there is something to do.
func (w *world) clean() {
	w.commit()
	if err := w.log.Roll(); err != nil {
		w.t.Fatal(err)
	}
	for range 20 { // the segment is sealed by another goroutine
		w.clk.Advance(backoff)
		select {
		case <-w.cleaned:
			return
		case <-time.After(time.Millisecond):
		}
	}
}

type rec struct {
	off       kafkaproto.Offset
	ts        int64
	key, val  string
	headers   int
	epoch     kafkaproto.LeaderEpoch
	timestamp batch.TimestampType
}

// parse gives the records of batches from an offset on.
func (w *world) parse(buf []byte, from kafkaproto.Offset, each func(b batch.Batch) bool) (all []rec, next kafkaproto.Offset) {
	w.t.Helper()
	_, err := batch.Scan(buf, func(_ int, b batch.Batch) (bool, error) {
		if err := b.VerifyCRC(); err != nil {
			return false, err
		}
		next = b.NextOffset()
		if !each(b) {
			return true, nil
		}
		return true, b.Each(1<<20, func(r *batch.Record) (bool, error) {
			if r.Offset >= from {
				all = append(all, rec{r.Offset, r.Timestamp, string(r.Key), string(r.Value), len(r.Headers), b.LeaderEpoch(), b.TimestampType()})
			}
			return true, nil
		})
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return all, next
}

// want is what a reader of the source keeps that filters by itself.
func (w *world) want(from kafkaproto.Offset, readCommitted bool) []rec {
	w.t.Helper()
	limit := w.source().limit(readCommitted)
	m := w.filter.Matcher(0, nil)
	var all []rec
	for off := max(from, w.log.StartOffset()); off < limit; {
		r, err := w.log.Read(off, 1<<20, limit, true)
		if err != nil {
			w.t.Fatal(err)
		}
		if r.Len == 0 {
			break
		}
		buf := make([]byte, r.Len)
		if _, err := r.File.ReadAt(buf, r.Pos); err != nil {
			w.t.Fatal(err)
		}
		r.Release()
		_, err = batch.Scan(buf, func(_ int, b batch.Batch) (bool, error) {
			if b.IsControl() || readCommitted && w.aborted[b.BaseOffset()] {
				return true, nil
			}
			return true, b.Each(1<<20, func(r *batch.Record) (bool, error) {
				if r.Offset >= off && m.Match(r) {
					all = append(all, rec{r.Offset, r.Timestamp, string(r.Key), string(r.Value), len(r.Headers), b.LeaderEpoch(), b.TimestampType()})
				}
				return true, nil
			})
		})
		if err != nil {
			w.t.Fatal(err)
		}
		off = r.Next
	}
	return all
}

// read consumes the view from an offset to its end, as clients do, and looks at what each answer promises.
func (w *world) read(from kafkaproto.Offset, readCommitted bool) (all []rec, end kafkaproto.Offset) {
	w.t.Helper()
	for pos := from; ; {
		b := w.set.Budget()
		b.left = 1 + w.rng.IntN(4000)
		a, err := w.view.Fetch(Query{pos, readCommitted, w.rng.IntN(3000), true}, w.source(), b)
		b.Done()
		if err != nil {
			w.t.Fatalf("fetch at %d: %v", pos, err)
		}
		end = a.HighWatermark
		if readCommitted {
			end = a.LastStable
		}
		if len(a.Records) == 0 {
			if a.Unfinished {
				continue
			}
			if end != pos {
				w.t.Fatalf("all is read up to %d, and the end is %d: %+v", pos, end, a)
			}
			return all, end
		}
		got, next := w.parse(a.Records, pos, func(b batch.Batch) bool {
			if b.IsControl() || b.Count() == 0 || b.LastOffset() < pos {
				w.t.Fatalf("a batch of %d records up to %d for a reader at %d", b.Count(), b.LastOffset(), pos)
			}
			return true
		})
		if len(got) == 0 || next <= pos || next != got[len(got)-1].off+1 || end < next {
			w.t.Fatalf("from %d on %d records, next %d, end %d", pos, len(got), next, end)
		}
		all, pos = append(all, got...), next
	}
}

// check compares the view with the source, from its start and from somewhere on, and its end with where
// readers come to.
func (w *world) check() {
	w.t.Helper()
	for {
		before := w.want(0, false)
		w.fault = ""
		if w.compare(); w.fault == "" {
			return
		}
		if slices.Equal(before, w.want(0, false)) { // the cleaner may have been late
			w.t.Fatal(w.fault)
		}
	}
}

func (w *world) failf(format string, args ...any) {
	if w.fault == "" {
		w.fault = fmt.Sprintf(format, args...)
	}
}

func (w *world) compare() {
	w.t.Helper()
	for _, readCommitted := range []bool{false, true} {
		start := w.view.Start()
		if start > w.log.StartOffset() {
			w.t.Fatalf("the view starts at %d, its source at %d", start, w.log.StartOffset())
		}
		somewhere := start + kafkaproto.Offset(w.rng.Int64N(int64(w.log.EndOffset()-start)+1))
		for _, from := range []kafkaproto.Offset{start, somewhere} {
			got, end := w.read(from, readCommitted)
			if want := w.want(from, readCommitted); !slices.Equal(got, want) {
				w.failf("from %d on, committed %v:\n got %v\nwant %v", from, readCommitted, got, want)
			}
			b := w.set.Patient(time.Hour)
			latest, known, err := w.view.End(readCommitted, w.source(), b)
			b.Done()
			if err != nil || !known || from == start && len(got) > 0 && end > latest || !w.config.Compact && from == start && len(got) > 0 && end != latest {
				w.failf("readers come to %d, the end is %d, %v, %v", end, latest, known, err)
			}
		}
		w.checkTimes(w.want(start, readCommitted), readCommitted)
	}
}

// checkTimes looks records up by their time.
func (w *world) checkTimes(all []rec, readCommitted bool) {
	w.t.Helper()
	b := w.set.Patient(time.Hour)
	defer b.Done()
	since := w.clk.Now().UnixMilli() - w.rng.Int64N(150)
	first, largest := Found{}, Found{}
	for _, r := range all {
		this := Found{Offset: r.off, Timestamp: r.ts, Epoch: r.epoch, Found: true}
		if r.ts >= since && !first.Found {
			first = this
		}
		if !largest.Found || r.ts > largest.Timestamp {
			largest = this
		}
	}
	if got, err := w.view.OffsetForTime(since, readCommitted, w.source(), b); err != nil || got != first {
		w.failf("at %d: %+v, %v, want %+v", since, got, err, first)
	}
	if got, err := w.view.MaxTimestamp(readCommitted, w.source(), b); err != nil || got != largest {
		w.failf("largest timestamp: %+v, %v, want %+v", got, err, largest)
	}
}

// plain is a source of batches without transactions, with a view of those whose value is "yes".
func plain(t testing.TB, batches ...[]string) *world {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), "value = 'yes'", store.Config{Strict: true})
	for _, values := range batches {
		b := batch.NewBuilder(batch.BuilderOptions{})
		for _, v := range values {
			b.Add(batch.Record{Timestamp: 1, Value: []byte(v)})
		}
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		w.append(built)
	}
	w.commit()
	return w
}

func (w *world) fetch(from kafkaproto.Offset) Answer {
	w.t.Helper()
	b := w.set.Budget()
	defer b.Done()
	a, err := w.view.Fetch(Query{Offset: from, MaxBytes: 1 << 20, MinOne: true}, w.source(), b)
	if err != nil {
		w.t.Fatal(err)
	}
	return a
}
