package bubble

import (
	"errors"
	"io"
	"io/fs"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/log/vfs"
)

var errKilled = errors.New("the process has ended")

// disk is the data directory as one run of a broker uses it. It changes the real files without syncing them. With a shadow,
// it repeats each change and sync there, so that it knows what a power loss leaves.
type disk struct {
	real      vfs.FS
	budget    *vfs.ErrFS   // over this disk
	shadow    *vfs.PowerFS // may be nil
	capacity  atomic.Int64
	kill      func()
	syncsLeft *atomic.Int64          // the sync that takes it to 0 kills the broker instead; both disks share it
	device    atomic.Pointer[device] // nil without UseVolume
	readBytes *atomic.Int64          // of the machine

	mu        sync.RWMutex // held shared during a call
	unmounted bool
	locks     []io.Closer
}

// wrap is the broker's WrapFS.
func (d *disk) wrap(under vfs.FS) vfs.FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.real = under
	return d.budget
}

func (d *disk) unmount() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unmounted = true
	for _, lock := range d.locks {
		_ = lock.Close() // The broker may have released it.
	}
}

func (d *disk) use(call func() error) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.unmounted {
		return errKilled
	}
	return call()
}

// change ignores the shadow's errors, which follow from files that the test has changed.
func (d *disk) change(call func(vfs.FS) error) error {
	return d.use(func() error {
		err := call(d.real)
		if err == nil && d.shadow != nil {
			_ = call(d.shadow)
		}
		return err
	})
}

func (d *disk) sync(inShadow func() error) error {
	if d.syncsLeft.Add(-1) == 0 {
		for range 1000 { // A response that was released too early gets out. A sleep would stop the clock under a mutex.
			runtime.Gosched()
		}
		d.kill()
	}
	return d.use(func() error {
		if d.shadow != nil {
			_ = inShadow()
		}
		return nil
	})
}

func (d *disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f := &file{disk: d}
	err := d.use(func() (err error) {
		if f.File, err = d.real.OpenFile(name, flag, perm); err == nil && d.shadow != nil {
			f.shadow, _ = d.shadow.OpenFile(name, flag, perm)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d *disk) Rename(from, to string) error {
	return d.change(func(f vfs.FS) error { return f.Rename(from, to) })
}

func (d *disk) Remove(name string) error {
	return d.change(func(f vfs.FS) error { return f.Remove(name) })
}

func (d *disk) RemoveAll(name string) error {
	return d.change(func(f vfs.FS) error { return f.RemoveAll(name) })
}

func (d *disk) MkdirAll(name string, perm fs.FileMode) error {
	return d.change(func(f vfs.FS) error { return f.MkdirAll(name, perm) })
}

func (d *disk) SyncDir(dir string) error {
	return d.sync(func() error { return d.shadow.SyncDir(dir) })
}

func (d *disk) SyncFS(dir string) error {
	d.device.Load().syncAll()
	return d.sync(func() error { return d.shadow.SyncFS(dir) })
}

func (d *disk) ReadDir(name string) (entries []fs.DirEntry, err error) {
	err = d.use(func() (err error) { entries, err = d.real.ReadDir(name); return err })
	return entries, err
}

func (d *disk) Stat(name string) (info fs.FileInfo, err error) {
	err = d.use(func() (err error) { info, err = d.real.Stat(name); return err })
	return info, err
}

func (d *disk) Lock(name string) (io.Closer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unmounted {
		return nil, errKilled
	}
	lock, err := d.real.Lock(name)
	if err != nil {
		return nil, err
	}
	once := closer(sync.OnceValue(lock.Close))
	d.locks = append(d.locks, once)
	return once, nil
}

type closer func() error

func (c closer) Close() error { return c() }

// Free leaves the limit to the budget.
func (d *disk) Free(string) (int64, error)     { return d.capacity.Load(), nil }
func (d *disk) Capacity(string) (int64, error) { return d.capacity.Load(), nil }

type file struct {
	vfs.File
	shadow vfs.File // may be nil
	disk   *disk
}

// change gives the file the bubble's time.
func (f *file) change(call func(vfs.File) error) error {
	return f.disk.use(func() error {
		if err := call(f.File); err != nil {
			return err
		}
		if f.shadow != nil {
			_ = call(f.shadow)
		}
		now := unix.NsecToTimeval(time.Now().UnixNano())
		conn, err := vfs.OSFile(f.File).SyscallConn()
		if err != nil {
			return err
		}
		return conn.Control(func(fd uintptr) { _ = unix.Futimes(int(fd), []unix.Timeval{now, now}) })
	})
}

func (f *file) WriteAt(b []byte, off int64) (int, error) {
	if err := f.change(func(f vfs.File) error { _, err := f.WriteAt(b, off); return err }); err != nil {
		return 0, err
	}

	// A budget holds its mutex during the write. The next sync then does the waiting.
	done := f.disk.device.Load().write(f.Name(), off, int64(len(b)))
	if !done.IsZero() && f.disk.capacity.Load() == defaultCapacity {
		time.Sleep(time.Until(done))
	}
	return len(b), nil
}

func (f *file) ReadAt(b []byte, off int64) (int, error) {
	if done := f.disk.device.Load().read(f.Name(), int64(len(b))); !done.IsZero() {
		f.disk.readBytes.Add(int64(len(b)))
		time.Sleep(time.Until(done))
	}
	return f.File.ReadAt(b, off)
}

func (f *file) Truncate(n int64) error {
	return f.change(func(f vfs.File) error { return f.Truncate(n) })
}

func (f *file) Sync() error {
	f.disk.device.Load().sync(f.Name())
	return f.disk.sync(func() error {
		if f.shadow == nil {
			return nil
		}
		return f.shadow.Sync()
	})
}

func (f *file) StartWriteback(_, _ int64) error {
	f.disk.device.Load().startWriteback(f.Name())
	return nil
}

func (f *file) SetModTime(t time.Time) error {
	return f.disk.use(func() error { return vfs.SetModTime(f.File, t) })
}

func (f *file) Reserve(_, _ int64) error   { return nil }
func (f *file) DropCache(_, _ int64) error { return nil }
