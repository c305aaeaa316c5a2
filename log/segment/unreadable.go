package segment

import (
	"io"
	"os"

	"github.com/sluicelog/sluice/log/vfs"
)

// Owner is the log that a segment belongs to.
type Owner interface {
	// Unreadable is called when a Range that ReadRange has returned turns out to be unreadable or corrupt.
	Unreadable(error)
	// Holds reports whether the segment is still part of the log.
	Holds(*Segment) bool
}

// readFile reads the file of a range. The reader may be far from the log, as a connection's writer is, so the range
// itself reports unreadable bytes. Those of a segment that has left the log no longer matter to it.
func (r *Range) readFile(p []byte, pos int64) (int, error) {
	n, err := r.File.ReadAt(p, pos)
	if s := r.from; vfs.IsUnreadable(err) && s != nil && s.owner != nil && !s.closed.Load() {
		s.owner.Unreadable(err)
	}
	return n, err
}

// Source returns what a connection needs to send the range, which begins at pos in both file and at. file is for
// sendfile, and is nil if no file of the operating system holds the range. Every other read must use at, also after a
// failed sendfile. They are valid while r is neither released nor moved.
func (r *Range) Source() (file *os.File, at io.ReaderAt, pos int64) {
	if file, pos = r.Sendfile(); file == nil {
		return nil, r, 0
	}
	return file, (*rangeFile)(r), pos
}

// rangeFile reads a range by the positions of its file.
type rangeFile Range

func (f *rangeFile) ReadAt(p []byte, pos int64) (int, error) { return (*Range)(f).ReadAt(p, pos-f.Pos) }
