package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// missingPatience is how long a path may lead nowhere. A script that replaces a link removes the old one first.
	missingPatience = time.Second
	missingPause    = 5 * time.Millisecond
)

// destination is where the path of an open directory leads. Lower is better.
type destination int

const (
	toItself destination = iota // or that is unknown
	toNothing
	toAnother
)

// DisplacedError means that the path of a pinned or locked directory leads to another directory, or to none.
type DisplacedError struct {
	// Dir is the path by which the directory was opened.
	Dir string
	// MovedTo is a path that leads to the directory now. It is empty if none is known.
	MovedTo string
	// Deleted reports that the directory no longer exists.
	Deleted bool
}

// Error implements error.
func (e *DisplacedError) Error() string {
	where := "a mount hides that one, its volume was unmounted, or it was moved"
	switch {
	case e.Deleted:
		where = "that one was deleted"
	case e.MovedTo != "":
		where = "that one is now at " + e.MovedTo
	}
	return e.Dir + " is no longer the directory that this process opened: " + where
}

// origin records where the path of a directory led when it was opened.
type origin struct {
	path      string // absolute, unless the working directory is unknown
	self      fs.FileInfo
	ancestors map[string]fs.FileInfo
}

func originOf(name string, dir *os.File) (origin, error) {
	self, err := dir.Stat()
	if err != nil {
		return origin{}, err
	}

	o := origin{path: absolute(name), self: self, ancestors: make(map[string]fs.FileInfo)}
	for name := o.path; name != path.Dir(name); name = path.Dir(name) {
		if info, err := os.Stat(path.Dir(name)); err == nil {
			o.ancestors[path.Dir(name)] = info
		}
	}
	return o, nil
}

// absolute asks the kernel. filepath.Abs prefers $PWD, which may contain links, and then resolves ".." wrongly.
func absolute(name string) string {
	if path.IsAbs(name) {
		return name
	}
	working, err := syscall.Getwd()
	if err != nil {
		return name
	}
	return path.Join(working, name)
}

// displaced returns nil unless the path is known to lead elsewhere. While it leads nowhere and the directory still exists,
// the call waits for up to missingPatience, and so does the change that it precedes.
func (p *pin) displaced() *DisplacedError {
	leads := p.destination()
	for waited := time.Duration(0); leads == toNothing && waited < missingPatience && !p.deleted(); waited += missingPause {
		task.Pause(clock.System, missingPause, nil)
		leads = p.destination()
	}
	if leads == toItself {
		return nil
	}

	e := &DisplacedError{Dir: p.name, Deleted: p.deleted()}
	self, err := p.dir.Stat()
	if err != nil {
		return e
	}
	name, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(p.fd)) // Only Linux has it.
	if found, err := os.Stat(name); err == nil && os.SameFile(found, self) {
		e.MovedTo = name
	}
	return e
}

func (p *pin) deleted() bool {
	self, err := p.dir.Stat()
	if err != nil {
		return false
	}
	stat, ok := self.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}

// destination lets a relative path start from the first working directory or from the current one, because a program may
// change that directory, and an operator may rename it.
func (p *pin) destination() destination {
	first := p.destinationOf(p.origin.path)
	if first == toItself {
		return first
	}
	if current := absolute(p.name); current != p.origin.path && path.IsAbs(current) {
		return min(first, p.destinationOf(current))
	}
	return first
}

func (p *pin) destinationOf(name string) destination {
	found, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ELOOP):
		return toNothing
	case errors.Is(err, fs.ErrPermission) && p.origin.hasOtherAncestor(name):
		return toAnother
	case err != nil || os.SameFile(found, p.origin.self):
		return toItself
	}

	// A copy-up on overlayfs can give a directory a new identity, which its descriptor then reports too.
	if self, err := p.dir.Stat(); err == nil && !os.SameFile(found, self) {
		return toAnother
	}
	return toItself
}

// hasOtherAncestor tells a parent that has become unreadable from an unreadable one that has taken its place.
func (o origin) hasOtherAncestor(name string) bool {
	for ; name != path.Dir(name); name = path.Dir(name) {
		if found, err := os.Stat(path.Dir(name)); err == nil {
			before, known := o.ancestors[path.Dir(name)]
			return known && !os.SameFile(before, found)
		}
	}
	return false
}
