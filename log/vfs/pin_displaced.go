package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"syscall"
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

// displaced returns nil unless the path is known to lead elsewhere. A relative path may start from the first working
// directory or from the current one, because a program may change that directory, and an operator may rename it.
func (p *pin) displaced() *DisplacedError {
	if !p.leadsElsewhere(p.origin.path) {
		return nil
	}
	if current := absolute(p.name); current != p.origin.path && path.IsAbs(current) && !p.leadsElsewhere(current) {
		return nil
	}

	e := &DisplacedError{Dir: p.name}
	self, err := p.dir.Stat()
	if err != nil {
		return e
	}
	if stat, ok := self.Sys().(*syscall.Stat_t); ok {
		e.Deleted = stat.Nlink == 0
	}
	name, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(p.fd)) // Only Linux has it.
	if found, err := os.Stat(name); err == nil && os.SameFile(found, self) {
		e.MovedTo = name
	}
	return e
}

func (p *pin) leadsElsewhere(name string) bool {
	found, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ELOOP):
		return true
	case errors.Is(err, fs.ErrPermission):
		return p.origin.hasOtherAncestor(name)
	case err != nil || os.SameFile(found, p.origin.self):
		return false
	}

	// A copy-up on overlayfs can give a directory a new identity, which its descriptor then reports too.
	self, err := p.dir.Stat()
	return err == nil && !os.SameFile(found, self)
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
