package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// FindRecords looks for records below the high watermark hw, newest first.
func (l *Log) FindRecords(hw kafkaproto.Offset, q lookup.Question) (ask.Found, error) {
	return l.lookup(func(r records) (ask.Found, error) { return lookup.Find(r, q) }, hw)
}

// RecordAt looks for the record at an offset below the high watermark hw.
func (l *Log) RecordAt(hw, off kafkaproto.Offset, uncommitted, noValue bool) (ask.Found, error) {
	return l.lookup(func(r records) (ask.Found, error) { return lookup.At(r, off, uncommitted, noValue) }, hw)
}

// Holding gives the batches from an offset on that may hold one of the values in a field, by an index; see
// lookup.Holding.
func (l *Log) Holding(f keyindex.Field, values [][]byte, from kafkaproto.Offset, most int) (
	batches []ask.Range, to kafkaproto.Offset, known bool,
) {
	return lookup.Holding(records{l, l.HighWatermark()}, f, values, from, most)
}

func (l *Log) lookup(find func(records) (ask.Found, error), hw kafkaproto.Offset) (ask.Found, error) {
	if err := l.unreadable(); err != nil {
		return ask.Found{}, err
	}
	f, err := find(records{l, hw})
	if errors.Is(err, lookup.ErrMoved) && l.unreadable() != nil {
		return f, l.unreadable()
	}
	if err != nil {
		return f, l.readFailed(err)
	}
	return f, nil
}

// records is a log as package lookup reads it.
type records struct {
	l  *Log
	hw kafkaproto.Offset
}

// Bounds implements lookup.Log.
func (r records) Bounds() (start, hw, stable kafkaproto.Offset) {
	return r.l.StartOffset(), r.hw, r.l.LastStable(r.hw)
}

// MaxExpanded implements lookup.Log.
func (r records) MaxExpanded() int { return r.l.maxExpanded() }

// Segments implements lookup.Log.
func (r records) Segments() []lookup.Segment {
	segs := *r.l.segs.Load()
	out := make([]lookup.Segment, len(segs))
	for i, s := range segs {
		out[i] = recordsIn{s, r.l}
	}
	return out
}

// Aborted implements lookup.Log.
func (r records) Aborted(b batch.Batch) (bool, error) {
	list, err := r.l.Aborted(b.BaseOffset(), b.NextOffset())
	for _, a := range list {
		if a.ProducerID == b.ProducerID() {
			return true, nil
		}
	}
	return false, err
}

// recordsIn is a segment as package lookup reads it.
type recordsIn struct {
	s *segment.Segment
	l *Log
}

// moved names the errors of a segment that is not in the log any more.
func moved(err error) error {
	if errors.Is(err, segment.ErrGone) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", lookup.ErrMoved, err)
	}
	return err
}

func (r recordsIn) Name() string            { return path.Base(r.s.Path()) }
func (r recordsIn) Base() kafkaproto.Offset { return r.s.BaseOffset() }
func (r recordsIn) Next() kafkaproto.Offset { return r.s.NextOffset() }
func (r recordsIn) Size() int64             { return r.s.Size() }

func (r recordsIn) NewestTimestamp() int64 {
	ts, _ := r.s.LargestTimestamp()
	return ts
}

func (r recordsIn) Seek(off kafkaproto.Offset) (int64, error) {
	size := r.s.Size() // before the end, or it might count what lies behind off
	pos, err := r.s.Lookup(off)
	if errors.Is(err, segment.ErrNotFound) {
		return size, nil
	}
	return pos, moved(err)
}

func (r recordsIn) Before(pos, n int64) (int64, error) {
	at, err := r.s.Before(pos - n)
	return at, moved(err)
}

func (r recordsIn) Batch(pos int64, buf []byte) (batch.Batch, error) {
	b, err := r.s.ReadBatch(pos, buf)
	return b, moved(err)
}

// Header reads only the header of the batch at pos.
func (r recordsIn) Header(pos int64) (batch.Header, error) {
	var head [batch.HeaderSize]byte
	if _, err := r.s.ReadVerified(head[:], pos); err != nil {
		return batch.Header{}, moved(err)
	}
	return batch.PeekHeader(head[:])
}

func (r recordsIn) Scan(from, to int64, fn func(b batch.Batch, pos int64) error) error {
	_, err := r.s.ScanFrom(from, func(b batch.Batch, pos int64) error {
		if pos >= to {
			return errStop
		}
		if err := b.VerifyCRC(); err != nil {
			return err
		}
		return fn(b, pos)
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return moved(err)
}

func (r recordsIn) Index(f keyindex.Field) lookup.Index { return r.l.keys.Index(r.s, f) }
