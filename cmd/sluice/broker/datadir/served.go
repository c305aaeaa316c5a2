package datadir

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// A cleaner of old files can remove LOCK while its broker runs. So a broker also holds a shared flock(2) on the directory
// itself. An exclusive lock there is another program's, such as flock(1) or systemd-tmpfiles, and keeps nobody out.

// MarkServed holds that lock until the result is closed. It fails on a file system that cannot lock a directory.
func MarkServed(dir string) (io.Closer, error) {
	return lockDirectory(dir, unix.LOCK_SH)
}

// IsServed reports whether a broker is known to use dir, even without LOCK. Releases up to 0.11 go unnoticed.
func IsServed(dir string) bool {
	try := func(how int) error {
		f, err := lockDirectory(dir, how)
		if err != nil {
			return err
		}
		return f.Close()
	}
	return errors.Is(try(unix.LOCK_EX), unix.EWOULDBLOCK) && try(unix.LOCK_SH) == nil
}

func lockDirectory(dir string, how int) (io.Closer, error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
