package segment

import (
	"io"
	"os"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// Range is whole batches of one segment. Release must be called exactly once; of an empty range it
// need not be.
type Range struct {
	// File and Pos locate a range that is in a file. Use ReadAt, Slice and Source, which work for every range.
	File vfs.File
	Pos  int64
	Len  int
	// First is the base offset of the first batch. Next is where to read on: behind the last batch.
	First, Next kafkaproto.Offset

	s      *Segment     // held until Release; nil in a slice
	from   *Segment     // the owner of File
	buffer *rangeBuffer // instead of File
}

type rangeBuffer struct {
	data    io.ReaderAt
	release func()
}

// CachedRange returns a range of the first n bytes of a cache entry, whose reads fail if the cache takes it back.
func CachedRange(batches io.ReaderAt, n int, first, next kafkaproto.Offset, release func()) Range {
	return Range{Len: n, First: first, Next: next, buffer: &rangeBuffer{data: batches, release: release}}
}

// Release lets the segment and its file handle go.
func (r *Range) Release() {
	if r.s != nil {
		r.s.files.release(&r.s.log)
		r.s.Release()
		r.s, r.File = nil, nil
	}
	if b := r.buffer; b != nil && b.release != nil {
		b.release()
	}
	r.buffer = nil
}

// AtEnd reports whether the range ends where the segment does now: what follows is in another one,
// or not written yet. A range in memory is always at its end.
func (r *Range) AtEnd() bool {
	if r.s == nil {
		return r.buffer != nil
	}
	return r.Next >= r.s.NextOffset()
}

// ReadAt implements io.ReaderAt for the Len bytes of the range. It never waits for a network.
func (r *Range) ReadAt(p []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, os.ErrInvalid
	}
	within := p[:max(0, min(int64(len(p)), int64(r.Len)-off))]
	switch {
	case len(within) == 0:
	case r.buffer != nil:
		if n, err = r.buffer.data.ReadAt(within, r.Pos+off); n < len(within) {
			return n, err
		}
	case r.File == nil:
		return 0, os.ErrClosed
	default:
		if n, err = r.readFile(within, r.Pos+off); n < len(within) {
			return n, err
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Slice returns n bytes of the range from off on, with the First and Next of the whole range. The slice is valid
// until r is released, and needs no Release of its own.
func (r *Range) Slice(off, n int) Range {
	if off < 0 || n < 0 || off+n > r.Len {
		panic("segment: slice is outside of its range")
	}
	part := Range{File: r.File, Pos: r.Pos + int64(off), Len: n, First: r.First, Next: r.Next, from: r.from, buffer: r.buffer}
	if b := r.buffer; b != nil && b.release != nil {
		part.buffer = &rangeBuffer{data: b.data}
	}
	return part
}

// Join extends r by next and releases next, if the bytes of next directly follow those of r in one file.
func (r *Range) Join(next *Range) bool {
	if r.buffer != nil || next.buffer != nil || r.File != next.File || r.Pos+int64(r.Len) != next.Pos {
		return false
	}
	r.Len, r.Next = r.Len+next.Len, next.Next
	next.Release()
	return true
}

// Sendfile returns the operating system's file that holds the range, and the range's position in it. If there is
// no such file it returns nil and 0, which is the range's position for ReadAt.
func (r *Range) Sendfile() (*os.File, int64) {
	if f := vfs.OSFile(r.File); f != nil && r.buffer == nil {
		return f, r.Pos
	}
	return nil, 0
}
