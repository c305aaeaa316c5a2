package remotetest

import (
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// source implements segments.Source and lookup.Segment. Only key indexes are read from the original.
type source struct {
	storage  *Storage
	original lookup.Segment
	info     segments.Info
	batches  []stored
	aborted  []segment.AbortedTxn
}

type stored struct {
	batch.Batch
	pos int64
}

func (s *Storage) copyOf(from segments.Source, aborted []segment.AbortedTxn) (*source, error) {
	c := &source{storage: s, original: from.Records(), info: from.Info()}
	c.info.Local = false
	for _, a := range aborted {
		if a.LastOffset >= c.info.Base && a.FirstOffset < c.info.Next {
			c.aborted = append(c.aborted, a)
		}
	}
	return c, c.original.Scan(0, c.info.Size, func(b batch.Batch, pos int64) error {
		c.batches = append(c.batches, stored{b.Clone(), pos})
		return nil
	})
}

func (s *source) need(n int) error { return s.storage.need(part{s, n}) }

// holding returns the number of the first batch that ends at or after off.
func (s *source) holding(off kafkaproto.Offset) int {
	return sort.Search(len(s.batches), func(i int) bool { return s.batches[i].LastOffset() >= off })
}

// from returns the number of the first batch that begins at or after pos.
func (s *source) from(pos int64) int {
	return sort.Search(len(s.batches), func(i int) bool { return s.batches[i].pos >= pos })
}

func (s *source) Info() segments.Info     { return s.info }
func (s *source) Records() lookup.Segment { return s }

func (s *source) Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	first := s.holding(off)
	var data []byte
	n := first
	for ; n < len(s.batches) && s.batches[n].LastOffset() < limit; n++ {
		b := s.batches[n].Batch
		if len(data)+len(b) > maxBytes && (n > first || !minOne) || n > first && !s.storage.has(part{s, n}) {
			break
		}
		if err := s.need(n); err != nil {
			return segment.Range{}, err
		}
		data = append(data, b...)
	}
	if n == first {
		return segment.Range{}, nil
	}
	next := s.info.Next
	if n < len(s.batches) {
		next = s.batches[n].BaseOffset()
	}
	return segment.BufferRange(data, s.batches[first].BaseOffset(), next, func() { clear(data) }), nil
}

func (s *source) FindTime(ts int64, from kafkaproto.Offset) (batch.Header, int64, bool, error) {
	for n := s.holding(from); n < len(s.batches); n++ {
		if b := s.batches[n]; b.MaxTimestamp() >= ts {
			if err := s.need(n); err != nil {
				return batch.Header{}, 0, false, err
			}
			return b.Header(), b.pos, true, nil
		}
	}
	return batch.Header{}, 0, false, nil
}

func (s *source) ScanHeaders(visit func(batch.Header, int64) error) error {
	return s.Scan(0, s.info.Size, func(b batch.Batch, pos int64) error { return visit(b.Header(), pos) })
}

func (s *source) Aborted() ([]segment.AbortedTxn, error) {
	if err := s.need(abortedPart); err != nil {
		return nil, err
	}
	return slices.Clone(s.aborted), nil
}

func (s *source) Name() string            { return s.original.Name() }
func (s *source) Base() kafkaproto.Offset { return s.info.Base }
func (s *source) Next() kafkaproto.Offset { return s.info.Next }
func (s *source) Size() int64             { return s.info.Size }
func (s *source) NewestTimestamp() int64  { return s.info.MaxTimestamp }

func (s *source) Seek(off kafkaproto.Offset) (int64, error) {
	n := s.holding(off)
	if n == len(s.batches) {
		return s.info.Size, nil
	}
	return s.batches[n].pos, s.need(n)
}

func (s *source) Before(pos, n int64) (int64, error) {
	if i := s.from(pos-n+1) - 1; i >= 0 {
		return s.batches[i].pos, nil
	}
	return 0, nil
}

func (s *source) Batch(pos int64, buf []byte) (batch.Batch, error) {
	n := s.from(pos)
	if n == len(s.batches) || s.batches[n].pos != pos {
		return nil, kafkaproto.Corruptf("no batch begins at position %d", pos)
	}
	if err := s.need(n); err != nil {
		return nil, err
	}
	return append(buf[:0], s.batches[n].Batch...), nil
}

func (s *source) Scan(from, to int64, visit func(batch.Batch, int64) error) error {
	for n := s.from(from); n < len(s.batches) && s.batches[n].pos < to; n++ {
		if err := s.need(n); err != nil {
			return err
		}
		if err := visit(s.batches[n].Batch, s.batches[n].pos); err != nil {
			return err
		}
	}
	return nil
}

func (s *source) Index(f keyindex.Field) lookup.Index {
	if original := s.original.Index(f); original != nil {
		return index{original, s}
	}
	return nil
}

type index struct {
	lookup.Index
	source *source
}

func (x index) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	if err := x.source.need(indexPart); err != nil {
		return dst, err
	}
	return x.Index.Find(dst, hash, limit, most)
}
