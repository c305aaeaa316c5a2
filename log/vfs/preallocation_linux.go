package vfs

import "golang.org/x/sys/unix"

func (f *osFile) StopPreallocation() error {
	if err := f.halt.err(); err != nil {
		return err
	}
	var st unix.Statfs_t
	err := control(f.f, "fstatfs", func(fd int) error { return unix.Fstatfs(fd, &st) })
	if err != nil || uint32(st.Type) != unix.XFS_SUPER_MAGIC {
		return err
	}
	return f.takeOverAllocation()
}

func (f *osFile) takeOverAllocation() error {
	f.allocates.Store(true)
	f.allocated.Store(0)
	return control(f.f, "fallocate", freeAfterEnd)
}

// freeAfterEnd punches a hole after the last block of a file. A truncation would wait for all its dirty pages, and
// XFS_IOC_FREE_EOFBLOCKS needs CAP_SYS_ADMIN.
func freeAfterEnd(fd int) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	allocated := st.Blocks * 512
	if allocated <= st.Size+allocationSlack {
		return nil
	}

	page := int64(unix.Getpagesize())
	start := (st.Size + page - 1) / page * page
	if err := unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, start, allocated); err != nil {
		return err
	}

	// Retention takes the modification time for that of the last append. A failure only delays a deletion.
	_ = unix.Futimes(fd, []unix.Timeval{unix.NsecToTimeval(st.Atim.Nano()), unix.NsecToTimeval(st.Mtim.Nano())})
	return nil
}
