package segments_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

type noIndexes struct{}

func (noIndexes) Index(*segment.Segment, keyindex.Field) lookup.Index { return nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// create writes a segment with a batch of two records at each offset.
func create(t *testing.T, fsys vfs.FS, base kafkaproto.Offset, offsets ...kafkaproto.Offset) (*segment.Segment, []batch.Batch) {
	seg := must(segment.Create(fsys, "/", base, 0, segment.Options{}))
	t.Cleanup(func() { _ = seg.Close() })
	var batches []batch.Batch
	for _, off := range offsets {
		b := batch.NewBuilder(batch.BuilderOptions{BaseOffset: off})
		b.Add(batch.Record{Timestamp: int64(off * 7 % 10), Value: make([]byte, off)})
		b.Add(batch.Record{Timestamp: 0})
		batches = append(batches, must(b.Build()))
		if err := seg.Append(batches[len(batches)-1], 0); err != nil {
			t.Fatal(err)
		}
	}
	return seg, batches
}

// subject is a source under test, and the batches that it must return.
type subject struct {
	*testing.T
	src     segments.Source
	batches []batch.Batch
	storage *remotetest.Storage // nil for a local source
}

// hostile is everything that must not reach the reader of a remote source.
var hostile = []error{segment.ErrGone, lookup.ErrMoved, fs.ErrNotExist, kerr.OffsetOutOfRange}

// settle repeats a call until it succeeds. For a remote source it is delayed, fails, and is delayed again.
func (s subject) settle(call func() error) {
	s.Helper()
	for _, failure := range []error{kafkaproto.MarkCorrupt(errors.Join(hostile...)), nil} {
		if s.storage != nil {
			s.storage.Evict()
		}
		err, waited := call(), false
		for pending := segment.AsPending(err); pending != nil && s.storage != nil; pending = segment.AsPending(err) {
			notified := 0
			if pending.Notify(func() { notified++ }); notified != 0 {
				s.Fatal("notified before the load ended")
			}
			s.storage.Finish(failure)
			if pending.Notify(func() { notified++ }); notified != 2 {
				s.Fatalf("%d notifications for one registered before the load ended and one after", notified)
			}
			err, waited = call(), true
		}
		leaks := slices.ContainsFunc(hostile, func(e error) bool { return errors.Is(err, e) }) || kafkaproto.IsCorrupt(err)
		switch {
		case waited && failure != nil:
			if leaks || !errors.Is(err, segment.ErrUnavailable) || kafkaproto.Code(err) != kerr.KafkaStorageError.Code {
				s.Fatalf("a failed load gives %v", err)
			}
		case err != nil:
			s.Fatal(err)
		}
	}
}

// TestSourceContract holds local and remote sources to the same rules.
func TestSourceContract(t *testing.T) {
	aborted := []segment.AbortedTxn{{ProducerID: 1, FirstOffset: 12, LastOffset: 21, LastStable: 22}}
	for _, kind := range []string{"local", "remote"} {
		t.Run(kind, func(t *testing.T) {
			fsys := vfs.Memory()
			sealed, batches := create(t, fsys, 10, 12, 14, 20, 22, 27) // with the gaps of compaction
			active, _ := create(t, fsys, 30, 30)
			if err := errors.Join(sealed.AppendAborted(aborted[0]), sealed.Seal()); err != nil {
				t.Fatal(err)
			}
			var list segments.List
			list.Init(noIndexes{})
			list.Reset(sealed, active)
			s := subject{T: t, batches: batches}
			if kind == "remote" {
				s.storage = new(remotetest.Storage)
				if err := s.storage.Offload(&list); err != nil {
					t.Fatal(err)
				}
			}
			s.src = list.View().At(0)
			s.settle(func() error {
				_, err := list.View().WalkRemote(10, 29, segments.AnyTime, func(src segments.Source) (bool, error) {
					s.src = src
					return false, nil
				})
				return err
			})
			want := segments.Info{
				Base: 10, Next: 29, Size: sealed.Size(), MaxTimestamp: 9, MaxTimestampAt: 28, WrittenMs: -1, Local: kind == "local",
			}
			if kind == "remote" {
				want.Next = 30 // objects leave no gap
			}
			if got := s.src.Info(); got != want {
				t.Errorf("info %+v, want %+v", got, want)
			}
			for off := want.Base; off <= want.Next; off++ {
				for limit := off; limit <= want.Next+1; limit++ {
					for _, maxBytes := range []int{0, len(batches[1]), 2 * len(batches[3]), 1 << 20} {
						s.read(off, limit, maxBytes, false)
						s.read(off, limit, maxBytes, true)
					}
				}
				s.find(off)
			}
			s.scan()
			var got []segment.AbortedTxn
			if s.settle(func() (err error) { got, err = s.src.Aborted(); return err }); !slices.Equal(got, aborted) {
				t.Errorf("aborted %v, want %v", got, aborted)
			}
		})
	}
}

// from returns the batches that end at or after off.
func (s subject) from(off kafkaproto.Offset) []batch.Batch {
	return slices.DeleteFunc(slices.Clone(s.batches), func(b batch.Batch) bool { return b.LastOffset() < off })
}

func (s subject) read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) {
	var r segment.Range
	s.settle(func() (err error) {
		r.Release()
		r, err = s.src.Read(off, limit, maxBytes, minOne)
		return err
	})
	defer r.Release()
	got := make([]byte, r.Len)
	must(r.ReadAt(got, 0))
	what := fmt.Sprintf("Read(%d, %d, %d, %v)", off, limit, maxBytes, minOne)
	for i, b := range s.from(off) {
		fits := b.LastOffset() < limit && (len(b) <= maxBytes || i == 0 && minOne)
		switch {
		case len(got) == 0 && i == 0 && fits:
			s.Fatalf("%s returns nothing", what)
		case len(got) == 0 && i > 0 && r.Next > b.BaseOffset():
			s.Fatalf("%s skips to offset %d", what, r.Next)
		case len(got) == 0:
			return
		case !fits || !bytes.HasPrefix(got, b) || i == 0 && r.First != b.BaseOffset() || r.Next < b.NextOffset():
			s.Fatalf("%s returns offsets %d to %d in %d bytes", what, r.First, r.Next, r.Len)
		}
		got, maxBytes = got[len(b):], maxBytes-len(b)
	}
	if len(got) > 0 {
		s.Fatalf("%s returns %d bytes too many", what, len(got))
	}
}

// find checks the lookups by offset and time, and the positions that they return.
func (s subject) find(off kafkaproto.Offset) {
	records, rest := s.src.Records(), s.from(off)
	wantAt := func(pos int64, want batch.Batch) {
		var got batch.Batch
		if s.settle(func() (err error) { got, err = records.Batch(pos, nil); return err }); !bytes.Equal(got, want) {
			s.Fatalf("position %d is not the batch at offset %d", pos, want.BaseOffset())
		}
	}
	var pos int64
	if s.settle(func() (err error) { pos, err = records.Seek(off); return err }); len(rest) > 0 {
		wantAt(pos, rest[0])
	} else if pos != records.Size() {
		s.Fatalf("Seek(%d) = %d, want the size", off, pos)
	}
	for ts := range int64(11) {
		var h batch.Header
		var found bool
		s.settle(func() (err error) { h, pos, found, err = s.src.FindTime(ts, off); return err })
		i := slices.IndexFunc(rest, func(b batch.Batch) bool { return b.MaxTimestamp() >= ts })
		if found != (i >= 0) || found && h != rest[i].Header() {
			s.Fatalf("FindTime(%d, %d) = %+v, %v", ts, off, h, found)
		}
		if found {
			wantAt(pos, rest[i])
		}
	}
}

func (s subject) scan() {
	var positions []int64
	s.settle(func() error {
		positions = nil
		return s.src.ScanHeaders(func(segments.Info) bool { return true }, func(h batch.Header, pos int64) error {
			if h != s.batches[len(positions)].Header() {
				s.Errorf("header %d is %+v", len(positions), h)
			}
			positions = append(positions, pos)
			return nil
		})
	})
	if len(positions) != len(s.batches) {
		s.Fatalf("%d headers, want %d", len(positions), len(s.batches))
	}
	records := s.src.Records()
	var got []batch.Batch
	s.settle(func() error {
		got = nil
		return records.Scan(positions[1], positions[3], func(b batch.Batch, _ int64) error {
			got = append(got, b.Clone())
			return nil
		})
	})
	if !slices.EqualFunc(got, s.batches[1:3], func(a, b batch.Batch) bool { return bytes.Equal(a, b) }) {
		s.Errorf("Scan returns %d batches, or the wrong ones", len(got))
	}
	own := errors.New("stop")
	if err := records.Scan(positions[1], positions[3], func(batch.Batch, int64) error { return own }); !errors.Is(err, own) {
		s.Errorf("Scan replaces the visitor's error with %v", err)
	}
	for _, pos := range positions[1:] {
		var at int64
		if s.settle(func() (err error) { at, err = records.Before(pos, 1); return err }); at >= pos || !slices.Contains(positions, at) {
			s.Errorf("Before(%d, 1) = %d", pos, at)
		}
	}
}
