package vfs

import (
	"fmt"
	"os"
	"sync"
	"syscall"
)

// syncGuard serializes the syncs of one descriptor and remembers the first failure. Linux reports a writeback
// error once per descriptor, so a concurrent or later sync would otherwise succeed although its data was lost.
type syncGuard struct {
	mu  sync.Mutex
	err error
}

func (g *syncGuard) do(call func(*os.File) error, f *os.File) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err == nil {
		g.err = call(f)
	}
	return g.err
}

// fsHandle is the descriptor that syncfs is called on for one directory tree.
type fsHandle struct {
	file  *os.File
	guard syncGuard
}

// newFSHandle takes over file, which is dir or a file in it. If syncfs cannot be trusted for dir, every sync
// returns ErrUnsupported with the reason.
func newFSHandle(dir place, file *os.File) *fsHandle {
	h := &fsHandle{file: file}
	err := checkSyncFS(file)
	if err == nil {
		err = checkOneDevice(dir, file)
	}
	if err != nil {
		h.guard.err = fmt.Errorf("syncfs %s: %s: %w", dir.name, err.Error(), ErrUnsupported)
	}
	return h
}

func (h *fsHandle) sync() error { return h.guard.do(syncFS, h.file) }

// checkOneDevice fails if an entry of dir is a mount point of, or a link to, a file system other than file's.
func checkOneDevice(dir place, file *os.File) error {
	own, err := file.Stat()
	if err != nil {
		return err
	}
	entries, err := dir.readDir()
	if err != nil {
		return err
	}
	for _, e := range entries {
		other, err := dir.child(e.Name()).stat()
		if err == nil && other.Sys().(*syscall.Stat_t).Dev != own.Sys().(*syscall.Stat_t).Dev {
			return fmt.Errorf("%q is on another file system", e.Name())
		}
	}
	return nil
}

// dirLock is a held lock file. Its descriptor also serves SyncFS for the directory that contains it.
type dirLock struct {
	fs  *OSFS
	dir string
	*fsHandle
	unpin func()
}

func (o *OSFS) newDirLock(p *pin, file *os.File) *dirLock {
	dir := p.name
	at := o.pins.locate(dir)
	defer at.release()

	l := &dirLock{fs: o, dir: dir, fsHandle: newFSHandle(at, file), unpin: sync.OnceFunc(func() { o.pins.release(p) })}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.locks == nil {
		o.mu.locks = make(map[string]*dirLock)
	}
	if o.mu.locks[dir] == nil {
		o.mu.locks[dir] = l
	}
	return l
}

// Close releases the lock.
func (l *dirLock) Close() error {
	l.fs.mu.Lock()
	if l.fs.mu.locks[l.dir] == l {
		delete(l.fs.mu.locks, l.dir)
	}
	l.fs.mu.Unlock()
	l.unpin()
	// Closing is not enough while a forked child still has a copy of the descriptor.
	_ = syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN)
	return l.file.Close()
}
