package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"syscall"
)

// OSFS is the machine's file system. syncfs reports a failed write only to descriptors that were open when it
// failed. So SyncFS uses the descriptor of a lock held in the directory: take the lock before the first write.
// For any other directory, the first SyncFS opens a descriptor and keeps it.
//
// While a directory is locked or pinned, the names below it are reached through its descriptor: see Pin.
type OSFS struct {
	pins pinTable
	halt halt

	mu struct {
		sync.Mutex
		dirs  map[string]*fsHandle
		locks map[string]*dirLock
	}
}

// OS gives the machine's file system.
func OS() *OSFS { return &OSFS{} }

type osFile struct {
	f     *os.File
	halt  *halt
	guard syncGuard
	reads patientReader

	allocates atomic.Bool  // see StopPreallocation
	allocated atomic.Int64 // the position up to which allocateFor has allocated space
}

// OpenFile implements FS.
func (o *OSFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&os.O_APPEND != 0 {
		return nil, fmt.Errorf("open %s: O_APPEND: %w", name, fs.ErrInvalid)
	}
	at := o.pins.locate(name)
	defer at.release()

	open := func() (*os.File, error) { return at.open(flag, perm) }
	var f *os.File
	var err error
	if flag&(os.O_CREATE|os.O_TRUNC) == 0 {
		f, err = confirmed(true, open)
	} else if err = o.mayChange(at); err == nil {
		f, err = open()
	}
	if err != nil {
		return nil, err
	}
	return &osFile{f: f, halt: &o.halt}, nil
}

// change runs a call that creates, renames or removes name.
func (o *OSFS) change(name string, call func(place) error) error {
	at := o.pins.locate(name)
	defer at.release()

	if err := o.mayChange(at); err != nil {
		return err
	}
	return call(at)
}

// Rename implements FS.
func (o *OSFS) Rename(from, to string) error {
	target := o.pins.locate(to)
	defer target.release()
	return o.change(from, func(at place) error { return at.rename(target) })
}

// Remove implements FS.
func (o *OSFS) Remove(name string) error { return o.change(name, place.remove) }

// RemoveAll implements FS.
func (o *OSFS) RemoveAll(name string) error { return o.change(name, place.removeAll) }

// MkdirAll implements FS.
func (o *OSFS) MkdirAll(name string, perm fs.FileMode) error {
	return o.change(name, func(at place) error { return at.mkdirAll(perm) })
}

// ReadDir implements FS.
func (o *OSFS) ReadDir(name string) ([]fs.DirEntry, error) {
	at := o.pins.locate(name)
	defer at.release()
	return confirmed(true, at.readDir)
}

// Stat implements FS.
func (o *OSFS) Stat(name string) (fs.FileInfo, error) {
	at := o.pins.locate(name)
	defer at.release()
	return confirmed(true, at.comparableStat)
}

// SyncDir implements FS.
func (o *OSFS) SyncDir(dir string) error {
	if err := o.halt.err(); err != nil {
		return err
	}
	at := o.pins.locate(dir)
	defer at.release()

	d, err := at.open(os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// SyncFS implements FS.
func (o *OSFS) SyncFS(dir string) error {
	if err := o.halt.err(); err != nil {
		return err
	}
	d, err := o.dirHandle(path.Clean(dir))
	if err != nil {
		return err
	}
	return d.sync()
}

func (o *OSFS) dirHandle(dir string) (*fsHandle, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if l, ok := o.mu.locks[dir]; ok {
		return l.fsHandle, nil
	}
	if d, ok := o.mu.dirs[dir]; ok {
		return d, nil
	}
	at := o.pins.locate(dir)
	defer at.release()

	d, err := at.open(os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	if o.mu.dirs == nil {
		o.mu.dirs = make(map[string]*fsHandle)
	}
	o.mu.dirs[dir] = newFSHandle(at, d)
	return o.mu.dirs[dir], nil
}

// Close gives the descriptors back that SyncFS keeps open.
func (o *OSFS) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	var errs []error
	for _, d := range o.mu.dirs {
		errs = append(errs, d.file.Close())
	}
	o.mu.dirs = nil
	return errors.Join(errs...)
}

// Lock implements FS, by flock(2): the lock goes with the process, however it ends. The directory of the file stays open
// until the lock is released.
func (o *OSFS) Lock(name string) (io.Closer, error) {
	dir, err := o.pins.add(path.Dir(name))
	if err != nil {
		return nil, err
	}

	var f *os.File
	err = o.change(name, func(at place) (err error) {
		if f, err = at.open(os.O_RDWR|os.O_CREATE, 0o644); err != nil {
			return err
		}
		if err := flock(f); err != nil {
			f.Close()
			return fmt.Errorf("lock %s: %w", name, err)
		}
		return nil
	})
	if err != nil {
		o.pins.release(dir)
		return nil, err
	}
	return o.newDirLock(dir, f), nil
}

// Free implements FS: what an unprivileged process may use.
func (o *OSFS) Free(dir string) (int64, error) {
	at := o.pins.locate(dir)
	defer at.release()

	_, free, err := at.space()
	return free, err
}

// Capacity implements FS.
func (o *OSFS) Capacity(dir string) (int64, error) {
	at := o.pins.locate(dir)
	defer at.release()

	total, _, err := at.space()
	return total, err
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) { return f.reads.read(f.f, p, off) }

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.halt.err(); err != nil {
		return 0, err
	}
	f.allocateFor(off, off+int64(len(p)))
	n, err := f.f.WriteAt(p, off)
	return n, explainWrite(f, off, off+int64(len(p)), err)
}

func (f *osFile) Truncate(n int64) error {
	if err := f.halt.err(); err != nil {
		return err
	}
	f.allocated.Store(0)
	return explainWrite(f, n, 0, f.f.Truncate(n))
}

func (f *osFile) Sync() error {
	if err := f.halt.err(); err != nil {
		return err
	}
	return f.guard.do(fdatasync, f.f)
}

func (f *osFile) StartWriteback(off, n int64) error { return startWriteback(f.f, off, n) }
func (f *osFile) DropCache(off, n int64) error      { return dropCache(f.f, off, n) }
func (f *osFile) Name() string                      { return f.f.Name() }
func (f *osFile) Close() error                      { return f.f.Close() }

func (f *osFile) Size() (int64, error) {
	st, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// FileLimit is how many files and connections the process may hold open; 0 where the system does not tell.
func FileLimit() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil || l.Cur > 1<<30 {
		return 0
	}
	return int(l.Cur)
}
