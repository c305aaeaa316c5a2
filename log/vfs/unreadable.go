package vfs

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// pageSize is the least that a bad sector makes unreadable through the page cache.
const pageSize = 4 << 10

// retryPauses separate the attempts that must all fail before an error counts as lasting. The kernel does not cache a
// failed read, so each attempt reaches the disk. Storage that is briefly disconnected fails every read at once, and
// without pauses that would condemn each replica that a consumer turns to.
var retryPauses = [...]time.Duration{100 * time.Millisecond, 900 * time.Millisecond, 2 * time.Second}

var errUnreadable = errors.New("unreadable")

// IsUnreadable reports whether the disk or the file system repeatedly failed to return stored bytes. Such an error is
// also corruption (kafkaproto.IsCorrupt). Unlike bytes that fail a checksum, these may be intact and acknowledged, so
// the caller must never take them for a torn write.
func IsUnreadable(err error) bool { return errors.Is(err, errUnreadable) }

func isMediaError(err error) bool {
	return err != nil && slices.ContainsFunc(mediaErrors, func(e error) bool { return errors.Is(err, e) })
}

// confirmed repeats a call that changes nothing while it returns a media error, and marks an error that lasts. It pauses
// between the attempts if patient is set.
func confirmed[T any](patient bool, call func() (T, error)) (T, error) {
	for attempt := 0; ; attempt++ {
		result, err := call()
		if !isMediaError(err) {
			return result, err
		}
		if attempt == len(retryPauses) {
			return result, kafkaproto.Corruptf("%w: %w", errUnreadable, err)
		}
		if patient {
			task.Pause(clock.System, retryPauses[attempt], nil)
		}
	}
}

// readConfirmed is read with the error classified. Every read of a file in this package passes it.
func readConfirmed(patient bool, read func([]byte, int64) (int, error), p []byte, off int64) (int, error) {
	n, err := confirmed(patient, func() (int, error) { return read(p, off) })
	if IsUnreadable(err) {
		err = fmt.Errorf("position %d is %w", off+int64(n), err)
	}
	return n, err
}

// patientReader reads a file of a real disk. It stops pausing once an error has lasted, so that a scan can pass many bad pages.
type patientReader struct{ failed atomic.Bool }

func (r *patientReader) read(f io.ReaderAt, p []byte, off int64) (int, error) {
	n, err := readConfirmed(!r.failed.Load(), f.ReadAt, p, off)
	if err != nil && IsUnreadable(err) {
		r.failed.Store(true)
	}
	return n, err
}

// explainWrite adds the cause to the error of a write or truncation of [from, to). To change a part of a page the
// kernel must read that page, so a write fails if one of its ends is unreadable.
func explainWrite(f io.ReaderAt, from, to int64, err error) error {
	if !isMediaError(err) {
		return err
	}
	for _, edge := range [...]int64{from, to} {
		if edge%pageSize == 0 {
			continue
		}
		if _, cause := f.ReadAt(make([]byte, 1), edge-edge%pageSize); IsUnreadable(cause) {
			return fmt.Errorf("%w: %w", err, cause)
		}
	}
	return err
}

// Overwrite calls write, which replaces the whole content of f in place. If an unreadable page makes that fail, it
// empties the file and calls write again. Use it only for a file that derives from others.
func Overwrite(f File, write func() error) error {
	err := write()
	if !IsUnreadable(err) {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	return write()
}

// SkippingReader reads around the unreadable pages of a file. It returns zeros for them, so the caller must ask
// Unreadable before it relies on any bytes. It is not safe for concurrent use.
type SkippingReader struct {
	r     io.ReaderAt
	size  int64
	pages map[int64]error // by page number
}

// SkipUnreadable returns a SkippingReader of the first size bytes of r.
func SkipUnreadable(r io.ReaderAt, size int64) *SkippingReader {
	return &SkippingReader{r: r, size: size, pages: make(map[int64]error)}
}

// ReadAt implements io.ReaderAt.
func (s *SkippingReader) ReadAt(p []byte, off int64) (int, error) {
	within := p[:max(0, min(int64(len(p)), s.size-off))]
	n, err := 0, s.Unreadable(off, off+int64(len(within))) // a disk may take seconds for each failed read
	if err == nil {
		n, err = s.r.ReadAt(within, off)
	}
	if IsUnreadable(err) {
		n, err = s.readPages(within, off)
	}
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

func (s *SkippingReader) readPages(p []byte, off int64) (int, error) {
	for done := 0; done < len(p); {
		pos := off + int64(done)
		part, page := p[done:min(len(p), done+int(pageSize-pos%pageSize))], pos/pageSize
		if s.pages[page] == nil {
			if n, err := s.r.ReadAt(part, pos); IsUnreadable(err) {
				s.pages[page] = err
			} else if n < len(part) {
				return done + n, err
			}
		}
		if s.pages[page] != nil {
			clear(part)
		}
		done += len(part)
	}
	return len(p), nil
}

// Unreadable returns the error of the first page in [from, to) that a read has skipped, or nil.
func (s *SkippingReader) Unreadable(from, to int64) error {
	if len(s.pages) == 0 || from >= to {
		return nil
	}
	for page := from / pageSize; page*pageSize < min(to, s.size); page++ {
		if err := s.pages[page]; err != nil {
			return err
		}
	}
	return nil
}
