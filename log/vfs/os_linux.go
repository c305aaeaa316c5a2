package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// mediaErrors mean that stored bytes are lost. A buffered read returns EIO for a bad sector and for a Btrfs checksum
// mismatch. ext4 and XFS return EBADMSG (EFSBADCRC) and EUCLEAN (EFSCORRUPTED) for their metadata. The block layer's
// own codes are ENODATA for a medium error and EILSEQ for failed integrity protection.
var mediaErrors = []error{unix.EIO, unix.EBADMSG, unix.EUCLEAN, unix.ENODATA, unix.EILSEQ}

// control runs call with f's descriptor held open, and again while a signal interrupts it.
func control(f *os.File, op string, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var inner error
	if err := conn.Control(func(fd uintptr) {
		for inner = call(int(fd)); errors.Is(inner, unix.EINTR); inner = call(int(fd)) {
		}
	}); err != nil {
		return &os.PathError{Op: op, Path: f.Name(), Err: os.ErrClosed}
	}
	if inner != nil {
		return &os.PathError{Op: op, Path: f.Name(), Err: inner}
	}
	return nil
}

func fdatasync(f *os.File) error { return control(f, "fdatasync", unix.Fdatasync) }

func syncFS(d *os.File) error {
	err := control(d, "syncfs", unix.Syncfs)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) { // a seccomp filter returns either
		return fmt.Errorf("%w: %w", err, ErrUnsupported)
	}
	return err
}

// checkSyncFS returns the reason why syncfs on f cannot replace a sync of each file, or nil.
func checkSyncFS(f *os.File) error {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return err
	}
	var st unix.Statfs_t
	if err := control(f, "fstatfs", func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return err
	}
	return trustSyncFS(unix.ByteSliceToString(u.Release[:]), uint32(st.Type))
}

// trustSyncFS decides by kernel release and statfs type. Before 5.17 the kernel discards the error of a failed
// journal commit or cache flush. File systems are listed one by one because some, such as FUSE, return success
// without syncing anything, and overlayfs hides the file system below it.
func trustSyncFS(release string, fsType uint32) error {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || major < 5 || major == 5 && minor < 17 {
		return fmt.Errorf("kernel %q is not 5.17 or later", release)
	}
	switch fsType {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return nil
	}
	return fmt.Errorf("file system type %#x is not ext4, XFS, Btrfs or tmpfs", fsType)
}

func startWriteback(f *os.File, off, n int64) error {
	return control(f, "sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func dropCache(f *os.File, off, n int64) error {
	return control(f, "fadvise", func(fd int) error {
		return unix.Fadvise(fd, off, n, unix.FADV_DONTNEED)
	})
}

func flock(f *os.File) error {
	err := control(f, "flock", func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// spaceOf converts blocks to bytes. Their unit is f_frsize; f_bsize is the preferred size of a transfer, which is far
// larger on virtiofs.
func spaceOf(st *unix.Statfs_t) (total, free int64) {
	unit := cmp.Or(st.Frsize, st.Bsize)
	return int64(st.Blocks) * unit, int64(st.Bavail) * unit
}
