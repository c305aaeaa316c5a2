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
type OSFS struct {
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
	guard syncGuard
	reads patientReader

	allocates atomic.Bool  // see StopPreallocation
	allocated atomic.Int64 // the position up to which allocateFor has allocated space
}

// OpenFile implements FS.
func (*OSFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&os.O_APPEND != 0 {
		return nil, fmt.Errorf("open %s: O_APPEND: %w", name, fs.ErrInvalid)
	}
	open := func() (*os.File, error) { return os.OpenFile(name, flag, perm) }
	var f *os.File
	var err error
	if flag&(os.O_CREATE|os.O_TRUNC) == 0 {
		f, err = confirmed(true, open)
	} else {
		f, err = open()
	}
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

// Rename implements FS.
func (*OSFS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements FS.
func (*OSFS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (*OSFS) RemoveAll(name string) error { return os.RemoveAll(name) }

// MkdirAll implements FS.
func (*OSFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }

// ReadDir implements FS.
func (*OSFS) ReadDir(name string) ([]fs.DirEntry, error) {
	return confirmed(true, func() ([]fs.DirEntry, error) { return os.ReadDir(name) })
}

// Stat implements FS.
func (*OSFS) Stat(name string) (fs.FileInfo, error) {
	return confirmed(true, func() (fs.FileInfo, error) { return os.Stat(name) })
}

// SyncDir implements FS.
func (*OSFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// SyncFS implements FS.
func (o *OSFS) SyncFS(dir string) error {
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
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if o.mu.dirs == nil {
		o.mu.dirs = make(map[string]*fsHandle)
	}
	o.mu.dirs[dir] = newFSHandle(dir, d)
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

// Lock implements FS, by flock(2): the lock goes with the process, however it ends.
func (o *OSFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return o.newDirLock(f), nil
}

// Free implements FS: what an unprivileged process may use.
func (*OSFS) Free(dir string) (int64, error) {
	_, free, err := statfs(dir)
	return free, err
}

// Capacity implements FS.
func (*OSFS) Capacity(dir string) (int64, error) {
	total, _, err := statfs(dir)
	return total, err
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) { return f.reads.read(f.f, p, off) }

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	f.allocateFor(off, off+int64(len(p)))
	n, err := f.f.WriteAt(p, off)
	return n, explainWrite(f, off, off+int64(len(p)), err)
}

func (f *osFile) Truncate(n int64) error {
	f.allocated.Store(0)
	return explainWrite(f, n, 0, f.f.Truncate(n))
}

func (f *osFile) Sync() error                       { return f.guard.do(fdatasync, f.f) }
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
