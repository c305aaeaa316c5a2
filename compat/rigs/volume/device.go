package volume

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// deviceFile is the FUSE file below a loop device.
type deviceFile struct {
	fs.Inode
	size   int64
	limits throttle
	blocks sparseMemory
	cache  *cache // nil if a completed write is durable, as on a cloud volume
}

// Getattr gives the size of the device.
func (d *deviceFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(d.size)
	return 0
}

// Open bypasses the page cache.
func (*deviceFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

// Read returns the latest writes, flushed or not.
func (d *deviceFile) Read(_ context.Context, _ fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	dest = dest[:max(0, min(int64(len(dest)), d.size-off))]
	d.limits.wait(len(dest))
	d.blocks.read(dest, off)
	return fuse.ReadResultData(dest), 0
}

// Write receives the loop device's writes.
func (d *deviceFile) Write(_ context.Context, _ fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	d.limits.wait(len(data))
	d.change(off, off+int64(len(data)), false, func() { d.blocks.write(data, off) })
	return uint32(len(data)), 0
}

// Allocate receives the loop device's discards and requests to write zeros.
func (d *deviceFile) Allocate(_ context.Context, _ fs.FileHandle, off, size uint64, _ uint32) syscall.Errno {
	from, to := int64(off), int64(off+size)
	d.change(from, to, true, func() { d.blocks.discard(from, to) })
	return 0
}

func (d *deviceFile) change(from, to int64, discards bool, apply func()) {
	if d.cache == nil {
		apply()
		return
	}
	d.cache.change(from, to, discards, apply)
}

// Fsync receives the loop device's flushes. After ENOSYS the kernel sends no more.
func (d *deviceFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	if d.cache == nil {
		return syscall.ENOSYS
	}
	d.cache.flush()
	return 0
}
