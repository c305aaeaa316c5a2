//go:build unix && !linux

package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// mediaErrors mean that stored bytes are lost.
var mediaErrors = []error{unix.EIO, unix.EBADMSG}

func fdatasync(f *os.File) error { return f.Sync() }

func syncFS(d *os.File) error { return fmt.Errorf("syncfs %s: %w", d.Name(), ErrUnsupported) }

func checkSyncFS(*os.File) error { return errors.New("only Linux has this call") }

func startWriteback(*os.File, int64, int64) error { return nil }

func dropCache(*os.File, int64, int64) error { return nil }

func flock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func spaceOf(st *unix.Statfs_t) (total, free int64) {
	return int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize)
}
