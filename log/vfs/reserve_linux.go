package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// reserve lists the file systems that write in place. A copy-on-write file system may accept fallocate and still need
// new space for the write.
func reserve(f *os.File, off, n int64) error {
	return control(f, "fallocate", func(fd int) error {
		var st unix.Statfs_t
		if err := unix.Fstatfs(fd, &st); err != nil {
			return err
		}
		if t := uint32(st.Type); t != unix.EXT4_SUPER_MAGIC && t != unix.XFS_SUPER_MAGIC && t != unix.TMPFS_MAGIC {
			return ErrUnsupported
		}
		var limit unix.Rlimit // fallocate ignores it if the size stays
		if err := unix.Getrlimit(unix.RLIMIT_FSIZE, &limit); err != nil {
			return err
		}
		if uint64(off+n) > limit.Cur {
			return unix.EFBIG
		}
		return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
}
