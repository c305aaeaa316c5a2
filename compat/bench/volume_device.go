package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	// deviceBytes is the size of a device. Only its written blocks take memory.
	deviceBytes = 64 << 30
	deviceBlock = 4096
	// operationBytes is the largest request that counts as one operation.
	operationBytes = 256 << 10
	// deviceBurst is the idle time that a limit saves up.
	deviceBurst = 50 * time.Millisecond
)

// deviceOptions describe a block device with the limits of a cloud volume. Reads and writes share the limits.
type deviceOptions struct {
	MiBps, IOPS float64
	Latency     time.Duration // added to each request
	Resident    int64         // bytes of memory that are touched in advance, because the first touch costs CPU
	Dir         string        // where the device's file appears
}

// throttle spaces out requests so that they stay within both limits.
type throttle struct {
	deviceOptions
	lifted atomic.Bool // requests pass at once

	mu                sync.Mutex
	bytes, operations time.Time // up to when each limit is used up
}

// book counts a request, and returns when it is complete.
func (t *throttle) book(now time.Time, size int) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	after := func(used time.Time, seconds float64) time.Time {
		return later(used, now.Add(-deviceBurst)).Add(time.Duration(seconds * float64(time.Second)))
	}
	t.bytes = after(t.bytes, float64(size)/(t.MiBps*(1<<20)))
	t.operations = after(t.operations, float64((size+operationBytes-1)/operationBytes)/t.IOPS)
	return later(now, later(t.bytes, t.operations)).Add(t.Latency)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// wait blocks its thread for a request. Go's timers round short waits up to a millisecond.
func (t *throttle) wait(size int) {
	if t.lifted.Load() {
		return
	}
	sleepUntil(t.book(time.Now(), size))
}

// sparseMemory holds the written blocks of a device, and reuses the memory of discarded ones.
type sparseMemory struct {
	mu    sync.Mutex
	pool  []byte   // slot 0 stays zero
	slots []uint32 // by block; 0 if it is not written
	free  []uint32
	used  uint32
}

// visit calls f for the part of each block that b covers at off. With allocate, f may write to stored.
func (m *sparseMemory) visit(b []byte, off int64, allocate bool, f func(part, stored []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(b) > 0 {
		slot, within := &m.slots[off/deviceBlock], off%deviceBlock
		n := min(int64(len(b)), deviceBlock-within)
		if *slot == 0 && allocate {
			if last := len(m.free) - 1; last >= 0 {
				*slot, m.free = m.free[last], m.free[:last]
			} else {
				m.used++
				*slot = m.used
			}
			if n < deviceBlock {
				clear(m.pool[int64(*slot)*deviceBlock:][:deviceBlock])
			}
		}
		f(b[:n], m.pool[int64(*slot)*deviceBlock+within:][:n])
		b, off = b[n:], off+n
	}
}

func (m *sparseMemory) read(b []byte, off int64) {
	m.visit(b, off, false, func(part, stored []byte) { copy(part, stored) })
}

func (m *sparseMemory) write(b []byte, off int64) {
	m.visit(b, off, true, func(part, stored []byte) { copy(stored, part) })
}

// discard makes the range [from, to) read as zeros, and frees its whole blocks.
func (m *sparseMemory) discard(from, to int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n := int64(0); from < to; from += n {
		slot, within := &m.slots[from/deviceBlock], from%deviceBlock
		switch n = min(to-from, deviceBlock-within); {
		case *slot == 0:
		case n < deviceBlock:
			clear(m.pool[int64(*slot)*deviceBlock+within:][:n])
		default:
			m.free, *slot = append(m.free, *slot), 0
		}
	}
}

// deviceFile is the FUSE file below a loop device.
type deviceFile struct {
	fs.Inode
	limits throttle
	blocks sparseMemory
}

func (*deviceFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, deviceBytes
	return 0
}

func (*deviceFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *deviceFile) Read(_ context.Context, _ fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	dest = dest[:max(0, min(int64(len(dest)), deviceBytes-off))]
	d.limits.wait(len(dest))
	d.blocks.read(dest, off)
	return fuse.ReadResultData(dest), 0
}

func (d *deviceFile) Write(_ context.Context, _ fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	d.limits.wait(len(data))
	d.blocks.write(data, off)
	return uint32(len(data)), 0
}

// Allocate receives the loop device's discards and requests to write zeros.
func (d *deviceFile) Allocate(_ context.Context, _ fs.FileHandle, off, size uint64, _ uint32) syscall.Errno {
	d.blocks.discard(int64(off), int64(off+size))
	return 0
}

// Fsync is free: a cloud volume has no volatile cache, so a completed write is durable.
func (*deviceFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return syscall.ENOSYS }

// runDevice is a device's process. It reads deviceOptions as JSON and prints the path of a loop device. Each further value
// of its input is a boolean that applies or lifts the limits, and is confirmed with an empty line. After the end of its
// input it serves the device until that is unmounted, so a driver that was killed leaves nothing behind.
func runDevice(in io.Reader, out io.Writer) error {
	d := &deviceFile{}
	o := &d.limits.deviceOptions
	input := json.NewDecoder(in)
	err := input.Decode(o)
	if err != nil {
		return err
	}
	d.blocks.slots = make([]uint32, deviceBytes/deviceBlock)
	d.blocks.pool, err = unix.Mmap(-1, 0, deviceBytes+deviceBlock, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return fmt.Errorf("map the device's memory: %w", err)
	}
	populate(d.blocks.pool[:min(o.Resident, deviceBytes)])
	root := &fs.Inode{}
	server, err := fs.Mount(o.Dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, MaxWrite: 1 << 20, MaxBackground: 256, ExtraCapabilities: fuse.CAP_ASYNC_DIO, DisableSplice: true,
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild("disk", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return fmt.Errorf("mount FUSE: %w", err)
	}
	loop, err := command("losetup", "--find", "--show", "--direct-io=on", filepath.Join(o.Dir, "disk"))
	if err != nil {
		return errors.Join(err, server.Unmount())
	}
	fmt.Fprintln(out, loop)
	for limited := true; input.Decode(&limited) == nil; { // an error also means that the driver is gone
		d.limits.lifted.Store(!limited)
		fmt.Fprintln(out)
	}
	if _, err := command("losetup", "--detach", loop); err != nil { // a device in use is detached when its last user leaves
		return err
	}
	for unix.Unmount(o.Dir, 0) == unix.EBUSY {
		time.Sleep(50 * time.Millisecond)
	}
	return os.Remove(o.Dir)
}
