package vfs

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// SetModTime sets the modification time of f, which no sync makes durable. It returns ErrUnsupported unless f has a
// method SetModTime.
func SetModTime(f File, t time.Time) error {
	if dated, ok := f.(interface{ SetModTime(time.Time) error }); ok {
		return dated.SetModTime(t)
	}
	return ErrUnsupported
}

// Backdate is SetModTime for a file that is not open.
func Backdate(fsys FS, name string, t time.Time) error {
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(SetModTime(f, t), f.Close())
}

// Unreserve frees the space that is reserved after the end of f, which has the given size. It keeps the modification
// time, which retention takes for that of the last append. No write may run meanwhile.
func Unreserve(f File, size int64) error {
	if file := OSFile(f); file != nil {
		if info, err := file.Stat(); err == nil {
			defer func() { _ = SetModTime(f, info.ModTime()) }() // a failure only delays a deletion
		}
	}
	return f.Truncate(size)
}

func (f *osFile) SetModTime(t time.Time) error {
	if err := f.halt.err(); err != nil {
		return err
	}

	conn, err := f.f.SyscallConn()
	if err != nil {
		return err
	}

	var failure error
	at := unix.NsecToTimeval(t.UnixNano())
	err = conn.Control(func(fd uintptr) { failure = unix.Futimes(int(fd), []unix.Timeval{at, at}) })
	return errors.Join(err, failure)
}

func (f unsyncedFile) SetModTime(t time.Time) error { return SetModTime(f.File, t) }
func (f *errFile) SetModTime(t time.Time) error     { return SetModTime(f.f, t) }
