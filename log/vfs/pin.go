package vfs

import (
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Pin opens dir, and until the result is closed reaches every name below it through that descriptor. So no call touches
// another directory that takes the path, by a mount or a rename. Lock does the same for the directory of its file.
//
// Unlike Lock, Pin also calls CheckPin before a name below dir is created, renamed or removed. Once dir is found to be
// displaced, every later change and sync through this file system fails, in any directory and through open files too.
//
// Symbolic links and mounts below dir are followed.
func (o *OSFS) Pin(dir string) (io.Closer, error) {
	p, err := o.pins.add(dir)
	if err != nil {
		return nil, err
	}
	p.strict.Store(true)
	return &pinHolder{release: sync.OnceFunc(func() { o.pins.release(p) })}, nil
}

// CheckPin returns a *DisplacedError if name is in a pinned or locked directory whose path no longer leads to it.
// It also returns that error, for any name, once the file system refuses changes. It waits up to a second for a missing path.
func (o *OSFS) CheckPin(name string) error {
	at := o.pins.locate(name)
	defer at.release()

	if err := o.halt.err(); err != nil || at.pin == nil {
		return err
	}
	displaced := at.pin.displaced()
	if displaced == nil {
		return nil
	}
	if at.pin.strict.Load() {
		o.halt.cause.CompareAndSwap(nil, displaced)
	}
	return displaced
}

// mayChange precedes a call that changes a directory's entries.
func (o *OSFS) mayChange(at place) error {
	if at.pin != nil && at.pin.strict.Load() {
		return o.CheckPin(at.pin.name)
	}
	return o.halt.err()
}

// halt is the reason why a file system refuses all changes.
type halt struct {
	cause atomic.Pointer[DisplacedError]
}

func (h *halt) err() error {
	if h == nil {
		return nil
	}
	if cause := h.cause.Load(); cause != nil {
		return cause
	}
	return nil
}

type pinHolder struct{ release func() }

func (h *pinHolder) Close() error {
	h.release()
	return nil
}

// pin is an open directory.
type pin struct {
	name   string // clean, as the callers spell it
	dir    *os.File
	fd     int // of dir
	origin origin
	strict atomic.Bool // see OSFS.Pin

	users int // holders and calls in progress; guarded by pinTable.mu
}

// relative returns the rest of a clean name, if it is the directory or below it.
func (p *pin) relative(name string) (string, bool) {
	switch {
	case name == p.name:
		return ".", true
	case p.name == ".":
		return name, !path.IsAbs(name) && !leavesDir(name)
	case p.name == "/":
		return strings.CutPrefix(name, "/")
	}

	rest, hasPrefix := strings.CutPrefix(name, p.name)
	rest, isBelow := strings.CutPrefix(rest, "/")
	return rest, hasPrefix && isBelow && !leavesDir(rest)
}

func leavesDir(clean string) bool { return clean == ".." || strings.HasPrefix(clean, "../") }

// pinTable holds the open directories of one file system. No system call runs under its mutex.
type pinTable struct {
	mu   sync.Mutex
	pins []*pin
}

// add opens a directory unless it is open already. The caller releases the result.
func (t *pinTable) add(name string) (*pin, error) {
	name = path.Clean(name)
	at := t.locate(name)
	if at.pin != nil && at.pin.name == name {
		return at.pin, nil
	}
	defer at.release()

	dir, err := at.open(os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	p := &pin{name: name, dir: dir, fd: int(dir.Fd()), users: 1}
	if p.origin, err = originOf(name, dir); err != nil {
		dir.Close()
		return nil, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.pins = append(t.pins, p)
	return p, nil
}

// locate finds the innermost open directory that contains name. The caller releases the result.
func (t *pinTable) locate(name string) place {
	at := place{table: t, fd: unix.AT_FDCWD, rest: name, name: name}
	if name == "" {
		return at
	}
	clean := path.Clean(name)

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.pins {
		rest, inside := p.relative(clean)
		if inside && (at.pin == nil || rest == "." || len(p.name) > len(at.pin.name)) {
			at.pin, at.fd, at.rest = p, p.fd, rest
		}
	}
	if at.pin != nil {
		at.pin.users++
	}
	return at
}

// release closes a directory after its last use, so that no call in progress meets a reused descriptor.
func (t *pinTable) release(p *pin) {
	t.mu.Lock()
	p.users--
	unused := p.users == 0
	if unused {
		t.pins = slices.DeleteFunc(t.pins, func(other *pin) bool { return other == p })
	}
	t.mu.Unlock()

	if unused {
		p.dir.Close()
	}
}
