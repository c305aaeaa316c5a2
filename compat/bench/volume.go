package main

import (
	"errors"
	"io/fs"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/log/vfs"
)

const (
	modelIOPS         = 3000
	modelBandwidth    = 125_000_000 // bytes per second
	modelLatency      = time.Millisecond
	modelRequestBytes = 256 << 10
	modelPageBytes    = 4096
)

// volume models a cloud volume with one queue, below a page cache. Adjacent pages of a file are written in requests of
// up to modelRequestBytes, and the requests of one call take the longer of the times that the two limits allow. The
// model omits reads, the file system's journal, and writeback that the kernel starts.
type volume struct {
	mu      sync.Mutex
	dirty   map[string]map[int64]bool // page numbers by file name
	direct  map[string]bool           // files with a direct write since their last sync
	idle    time.Time                 // when the queue will be empty
	written deviceWrites
}

// pagesOf returns the pages [first, end) that hold n bytes at off.
func pagesOf(off, n int64) (first, end int64) {
	return off / modelPageBytes, (off + n + modelPageBytes - 1) / modelPageBytes
}

// requestsFor returns the writes of a run of adjacent pages.
func requestsFor(pages int64) deviceWrites {
	bytes := pages * modelPageBytes
	return deviceWrites{(bytes + modelRequestBytes - 1) / modelRequestBytes, bytes}
}

func (w deviceWrites) plus(more deviceWrites) deviceWrites {
	return deviceWrites{w.Requests + more.Requests, w.Bytes + more.Bytes}
}

// write marks pages dirty.
func (v *volume) write(name string, off, n int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.dirty == nil {
		v.dirty = map[string]map[int64]bool{}
	}
	if v.dirty[name] == nil {
		v.dirty[name] = map[int64]bool{}
	}
	for page, end := pagesOf(off, n); page < end; page++ {
		v.dirty[name][page] = true
	}
}

// writeDirect queues a write that bypasses the page cache, and returns when it will be complete.
func (v *volume) writeDirect(now time.Time, name string, off, n int64) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.direct == nil {
		v.direct = map[string]bool{}
	}
	v.direct[name] = true
	first, end := pagesOf(off, n)
	return v.queue(now, v.clean(name, first, end).plus(requestsFor(end-first)))
}

// writeBack queues the dirty pages of a range. If n is 0, the range ends with the file.
func (v *volume) writeBack(now time.Time, name string, off, n int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	first, end := pagesOf(off, n)
	if n == 0 {
		end = math.MaxInt64
	}
	v.queue(now, v.clean(name, first, end))
}

// sync queues the dirty pages of a file, and returns when they will be durable. The volume has no volatile cache, so a
// sync that follows only direct writes has nothing to wait for.
func (v *volume) sync(now time.Time, name string) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	w, direct := v.clean(name, 0, math.MaxInt64), v.direct[name]
	delete(v.direct, name)
	if direct && w.Requests == 0 {
		return now
	}
	return v.queue(now, w)
}

// syncAll queues all dirty pages, and returns when they will be durable.
func (v *volume) syncAll(now time.Time) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	var w deviceWrites
	for name := range v.dirty {
		w = w.plus(v.clean(name, 0, math.MaxInt64))
	}
	return v.queue(now, w)
}

// drain waits until all dirty pages are written, and returns the writes so far.
func (v *volume) drain() deviceWrites {
	time.Sleep(time.Until(v.syncAll(time.Now())))
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.written
}

// clean returns the writes for the dirty pages in [first, end) of a file, and marks them clean. The caller holds mu.
func (v *volume) clean(name string, first, end int64) (w deviceWrites) {
	dirty, run := v.dirty[name], int64(0)
	for _, page := range slices.Sorted(maps.Keys(dirty)) {
		if page < first || page >= end {
			continue
		}
		delete(dirty, page)
		if run++; page+1 == end || !dirty[page+1] {
			w, run = w.plus(requestsFor(run)), 0
		}
	}
	if len(dirty) == 0 {
		delete(v.dirty, name)
	}
	return w
}

// queue adds writes and returns when they will be complete. The caller holds mu.
func (v *volume) queue(now time.Time, w deviceWrites) time.Time {
	if v.idle.Before(now) {
		v.idle = now
	}
	v.written = v.written.plus(w)
	v.idle = v.idle.Add(max(time.Duration(w.Requests)*time.Second/modelIOPS, time.Duration(w.Bytes)*(time.Second/modelBandwidth)))
	return now.Add(max(v.idle.Sub(now), modelLatency))
}

// blockUntil blocks its thread, as a system call does. Go's timers are too coarse for a millisecond.
func blockUntil(done time.Time) error {
	for left := time.Until(done); left > 0; left = time.Until(done) {
		wait := unix.NsecToTimespec(int64(left))
		if err := unix.Nanosleep(&wait, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
	return nil
}

// modelFS replaces syncs with the time that they would take on a volume.
type modelFS struct {
	vfs.FS
	volume volume
}

func (m *modelFS) SyncFS(string) error { return blockUntil(m.volume.syncAll(time.Now())) }

func (m *modelFS) SyncDir(dir string) error {
	m.volume.write(dir, 0, 1)
	return blockUntil(m.volume.sync(time.Now(), dir))
}

// OpenFile omits O_DIRECT and O_DSYNC from the real call, so that the real device does not limit the model.
func (m *modelFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := m.FS.OpenFile(name, flag&^(unix.O_DIRECT|unix.O_SYNC), perm)
	if err != nil {
		return nil, err
	}
	return modelFile{f, &m.volume, flag}, nil
}

type modelFile struct {
	vfs.File
	volume *volume
	flag   int
}

func (f modelFile) WriteAt(p []byte, off int64) (int, error) {
	if f.flag&unix.O_DIRECT != 0 {
		done := f.volume.writeDirect(time.Now(), f.Name(), off, int64(len(p)))
		n, err := f.File.WriteAt(p, off)
		return n, errors.Join(err, blockUntil(done))
	}
	f.volume.write(f.Name(), off, int64(len(p)))
	n, err := f.File.WriteAt(p, off)
	if err == nil && f.flag&unix.O_DSYNC != 0 {
		err = f.Sync()
	}
	return n, err
}

func (f modelFile) Reserve(off, n int64) error { return vfs.Reserve(f.File, off, n) }

func (f modelFile) Sync() error { return blockUntil(f.volume.sync(time.Now(), f.Name())) }

func (f modelFile) StartWriteback(off, n int64) error {
	f.volume.writeBack(time.Now(), f.Name(), off, n)
	return nil
}
