package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// keptFiles is the number of rotated files, which are named path.1 (the newest) and up.
const keptFiles = 4

// rotatingFile appends whole lines to a file and rotates it by size.
type rotatingFile struct {
	path     string
	maxBytes int64
	file     *os.File // nil after a failed rotation; the next write reopens it
}

func (f *rotatingFile) open() (err error) {
	f.file, err = os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	return err
}

// follow makes the open file the one that the path names, which differs once a tool such as logrotate has renamed or
// deleted it.
func (f *rotatingFile) follow() (fs.FileInfo, error) {
	if f.file != nil {
		open, err := f.file.Stat()
		if err != nil {
			return nil, err
		}

		named, err := os.Stat(f.path)
		replaced := err == nil && !os.SameFile(open, named)
		if !replaced && !errors.Is(err, fs.ErrNotExist) {
			return open, nil
		}
		if err := f.close(); err != nil {
			return nil, err
		}
	}

	if err := f.open(); err != nil {
		return nil, err
	}
	return f.file.Stat()
}

// Write appends one line, or leaves the file unchanged.
func (f *rotatingFile) Write(line []byte) (int, error) {
	info, err := f.follow()
	if err != nil {
		return 0, err
	}
	size := info.Size()
	if info.Mode().IsRegular() && size+int64(len(line)) > f.maxBytes {
		if err := f.rotate(); err != nil {
			return 0, err
		}
		size = 0
	}
	if _, err := f.file.Write(line); err != nil {
		return 0, errors.Join(err, f.file.Truncate(size))
	}
	return len(line), nil
}

func (f *rotatingFile) rotate() error {
	if err := f.close(); err != nil {
		return err
	}
	for n := keptFiles; n > 0; n-- {
		from := f.path
		if n > 1 {
			from = fmt.Sprintf("%s.%d", f.path, n-1)
		}
		if err := os.Rename(from, fmt.Sprintf("%s.%d", f.path, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return f.open()
}

func (f *rotatingFile) close() error {
	file := f.file
	if f.file = nil; file == nil {
		return nil
	}
	return file.Close()
}
