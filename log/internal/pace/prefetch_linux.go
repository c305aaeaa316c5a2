package pace

import (
	"io"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// minPrefetch is the smallest read that waits for commits.
	minPrefetch = 64 << 10
	// The kernel's readahead after a read is looked for within aheadFactor times its size, and at most maxAhead.
	aheadFactor, maxAhead = 16, 16 << 20
	// Only one page in each aheadStep counts there, so a reader that advances slowly rarely waits.
	aheadStep = 512 << 10
)

// Prefetch reads n bytes at pos into the page cache in its turn, if commits are slow and these bytes or the next ones are
// not cached. It leaves errors to the read that follows. f may be nil.
//
// The turn includes the readahead that the read starts. Otherwise each partition of a replay would keep megabytes in the
// device's queue, and commits would wait behind them.
func (p *Priority) Prefetch(f *os.File, pos, n int64) {
	if f == nil || n < minPrefetch || !p.Congested() {
		return
	}

	farthest, found := lastUncached(f, pos, n, min(aheadFactor*n, p.reach(f)))
	if !found || !TakesHints(f) {
		return
	}

	p.Read(n, func() {
		withDescriptor(f, func(fd int) { _ = unix.Fadvise(fd, pos, n, unix.FADV_WILLNEED) })
		// The advice does not wait, and any page may be the one that starts the next readahead.
		if _, err := io.Copy(io.Discard, io.NewSectionReader(f, pos, n)); err != nil {
			return
		}

		// This page ends the readahead, or its read queues behind it.
		_, _ = f.ReadAt(make([]byte, 1), farthest)
	})
}

// lastUncached returns the position of the last page of a range or its readahead that is not cached. Unlike a read
// with RWF_NOWAIT, it starts no readahead.
func lastUncached(f *os.File, pos, n, ahead int64) (at int64, found bool) {
	info, err := f.Stat()
	if err != nil {
		return 0, false
	}

	page := int64(unix.Getpagesize())
	from := pos - pos%page
	end := pos + n
	length := min(end+ahead, info.Size()) - from

	var mapped []byte // It is never accessed, so a truncation causes no SIGBUS.
	withDescriptor(f, func(fd int) { mapped, _ = unix.Mmap(fd, from, int(length), unix.PROT_READ, unix.MAP_SHARED) })
	if mapped == nil {
		return 0, false
	}
	defer func() { _ = unix.Munmap(mapped) }()

	states := make([]byte, (length+page-1)/page)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(length), uintptr(unsafe.Pointer(&states[0])))
	if errno != 0 {
		return 0, false
	}

	for i, state := range slices.Backward(states) {
		at = from + int64(i)*page
		counts := at < end || (at+page)%aheadStep == 0
		if counts && state&1 == 0 {
			return at, true
		}
	}
	return 0, false
}

// TakesHints reports whether the file system of f is known to start writes for sync_file_range, and to show its cached pages
// to mincore. Others, such as ZFS and overlayfs, may accept both and do nothing.
func TakesHints(f *os.File) bool {
	var st unix.Statfs_t
	withDescriptor(f, func(fd int) { _ = unix.Fstatfs(fd, &st) }) // a failure leaves no type
	t := uint32(st.Type)
	return t == unix.EXT4_SUPER_MAGIC || t == unix.XFS_SUPER_MAGIC || t == unix.BTRFS_SUPER_MAGIC
}

// withDescriptor does nothing if f is closed.
func withDescriptor(f *os.File, call func(fd int)) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { call(int(fd)) })
	}
}
