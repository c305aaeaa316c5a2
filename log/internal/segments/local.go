package segments

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// KeyIndexes finds the key indexes of local segments, which may still be in memory.
type KeyIndexes interface {
	// Index returns nil if the segment has no index of the field.
	Index(*segment.Segment, keyindex.Field) lookup.Index
}

// AbortedListError reports that the list of a local segment's aborted transactions is corrupt. The list can be
// rebuilt from the batches.
type AbortedListError struct {
	Segment *segment.Segment
	Err     error
}

func (e *AbortedListError) Error() string { return e.Err.Error() }
func (e *AbortedListError) Unwrap() error { return e.Err }

// local is the Source of a segment on this disk.
type local struct {
	seg  *segment.Segment
	keys KeyIndexes
	// rolledMs is the time of the last append if this process rolled the segment, and modifiedMs caches the file's
	// time otherwise. Both are -1 while unknown.
	rolledMs, modifiedMs atomic.Int64
}

func newLocal(seg *segment.Segment, keys KeyIndexes, rolledMs int64) *local {
	s := &local{seg: seg, keys: keys}
	s.rolledMs.Store(rolledMs)
	s.modifiedMs.Store(-1)
	return s
}

func (s *local) Info() Info {
	info := Info{Base: s.seg.BaseOffset(), Next: s.seg.NextOffset(), Size: s.seg.Size(), WrittenMs: s.rolledMs.Load(), Local: true}
	info.MaxTimestamp, info.MaxTimestampAt = s.seg.LargestTimestamp()
	return info
}

// modified returns the modification time of a segment that is no longer written, or -1.
func (s *local) modified(fsys vfs.FS) int64 {
	if s.modifiedMs.Load() < 0 {
		if st, err := fsys.Stat(s.seg.Path()); err == nil && !st.ModTime().IsZero() {
			s.modifiedMs.Store(st.ModTime().UnixMilli())
		}
	}
	return s.modifiedMs.Load()
}

func (s *local) Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	return s.seg.ReadRange(off, maxBytes, limit, minOne)
}

func (s *local) FindTime(ts int64, from kafkaproto.Offset) (batch.Header, int64, bool, error) {
	return s.seg.FindTime(ts, from)
}

func (s *local) ScanHeaders(_ func(Info) bool, visit func(batch.Header, int64) error) error {
	_, err := s.seg.ScanHeaders(0, visit)
	return err
}

func (s *local) Aborted() ([]segment.AbortedTxn, error) {
	list, _, err := AbortedBetween(s.seg, 0, math.MaxInt64)
	return list, err
}

// AbortedBetween is aborted.List.Between, with an *AbortedListError for a corrupt list.
func AbortedBetween(seg *segment.Segment, from, to kafkaproto.Offset) ([]segment.AbortedTxn, bool, error) {
	list, complete, err := seg.AbortedList().Between(from, to)
	if kafkaproto.IsCorrupt(err) {
		err = &AbortedListError{Segment: seg, Err: err}
	}
	return list, complete, err
}

func (s *local) Records() lookup.Segment { return (*localRecords)(s) }

// localRecords implements lookup.Segment.
type localRecords local

// moved marks the errors of a segment that has left the log.
func moved(err error) error {
	if errors.Is(err, segment.ErrGone) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", lookup.ErrMoved, err)
	}
	return err
}

// Position returns where the first batch that ends at or after off begins, or the segment's size if there is none.
func Position(seg *segment.Segment, off kafkaproto.Offset) (int64, error) {
	size := seg.Size() // read first, or it might include batches after off
	pos, err := seg.Lookup(off)
	if errors.Is(err, segment.ErrNotFound) {
		return size, nil
	}
	return pos, moved(err)
}

func (r *localRecords) Name() string            { return path.Base(r.seg.Path()) }
func (r *localRecords) Base() kafkaproto.Offset { return r.seg.BaseOffset() }
func (r *localRecords) Next() kafkaproto.Offset { return r.seg.NextOffset() }
func (r *localRecords) Size() int64             { return r.seg.Size() }

func (r *localRecords) NewestTimestamp() int64 {
	ts, _ := r.seg.LargestTimestamp()
	return ts
}

func (r *localRecords) Seek(off kafkaproto.Offset) (int64, error) { return Position(r.seg, off) }

func (r *localRecords) Before(pos, n int64) (int64, error) {
	at, err := r.seg.Before(pos - n)
	return at, moved(err)
}

func (r *localRecords) Batch(pos int64, buf []byte) (batch.Batch, error) {
	b, err := r.seg.ReadBatch(pos, buf)
	return b, moved(err)
}

// Header reads only the header of the batch at pos.
func (r *localRecords) Header(pos int64) (batch.Header, error) {
	var head [batch.HeaderSize]byte
	if _, err := r.seg.ReadVerified(head[:], pos); err != nil {
		return batch.Header{}, moved(err)
	}
	return batch.PeekHeader(head[:])
}

func (r *localRecords) Scan(from, to int64, visit func(b batch.Batch, pos int64) error) error {
	_, err := r.seg.ScanFrom(from, func(b batch.Batch, pos int64) error {
		if pos >= to {
			return pace.ErrStop
		}
		if err := b.VerifyCRC(); err != nil {
			return err
		}
		return visit(b, pos)
	})
	if errors.Is(err, pace.ErrStop) {
		return nil
	}
	return moved(err)
}

func (r *localRecords) Index(f keyindex.Field) lookup.Index { return r.keys.Index(r.seg, f) }
