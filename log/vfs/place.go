package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// place is a name as the *at system calls take it: relative to an open directory if one contains it, and otherwise to the
// working directory. Its methods behave like the functions of package os.
//
// os.Root does not fit: it opens each element of a name separately, and rejects a link that leaves the root.
type place struct {
	table *pinTable
	pin   *pin // nil outside the open directories
	fd    int
	rest  string
	name  string // as given, for errors and File.Name
}

func (p place) release() {
	if p.pin != nil {
		p.table.release(p.pin)
	}
}

// entry returns the place as an entry of its parent. An open directory has no other handle on that than its path.
func (p place) entry() place {
	if p.rest == "." {
		p.fd, p.rest = unix.AT_FDCWD, p.name
	}
	return p
}

func (p place) child(name string) place {
	p.rest = path.Join(p.rest, name)
	p.name = path.Join(p.name, name)
	return p
}

// call repeats a system call that a signal has interrupted, and names the place in its error.
func (p place) call(op string, call func() error) error {
	if err := uninterrupted(call); err != nil {
		return &fs.PathError{Op: op, Path: p.name, Err: err}
	}
	return nil
}

func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func (p place) open(flag int, perm fs.FileMode) (*os.File, error) {
	if p.pin == nil {
		return os.OpenFile(p.name, flag, perm)
	}

	var fd int
	err := p.call("open", func() (err error) {
		fd, err = unix.Openat(p.fd, p.rest, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
		return err
	})
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), p.name), nil
}

func (p place) stat() (fs.FileInfo, error) {
	if p.pin == nil {
		return os.Stat(p.name)
	}

	info := &statInfo{name: path.Base(p.name)}
	if err := p.call("stat", func() error { return unix.Fstatat(p.fd, p.rest, &info.stat, 0) }); err != nil {
		return nil, err
	}
	return info, nil
}

// comparableStat is stat with a result that os.SameFile knows, as long as the name still leads to the same file.
func (p place) comparableStat() (fs.FileInfo, error) {
	info, err := p.stat()
	own, pinned := info.(*statInfo)
	if !pinned {
		return info, err
	}

	if named, err := os.Stat(p.name); err == nil {
		if id := named.Sys().(*syscall.Stat_t); id.Dev == own.stat.Dev && id.Ino == own.stat.Ino {
			return named, nil
		}
	}
	return own, nil
}

func (p place) readDir() ([]fs.DirEntry, error) {
	dir, err := p.open(os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	entries, err := dir.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

func (p place) mkdirAll(perm fs.FileMode) error {
	if p.pin == nil {
		return os.MkdirAll(p.name, perm)
	}

	if info, err := p.stat(); err == nil && info.IsDir() {
		return nil
	} else if err == nil {
		return &fs.PathError{Op: "mkdir", Path: p.name, Err: unix.ENOTDIR}
	}
	if path.Dir(p.rest) != "." {
		if err := p.child("..").mkdirAll(perm); err != nil {
			return err
		}
	}

	err := p.call("mkdir", func() error { return unix.Mkdirat(p.fd, p.rest, uint32(perm.Perm())) })
	if err != nil && p.isDir() { // Another caller was faster.
		return nil
	}
	return err
}

// isDir does not follow a link.
func (p place) isDir() bool {
	var stat unix.Stat_t
	err := uninterrupted(func() error { return unix.Fstatat(p.fd, p.rest, &stat, unix.AT_SYMLINK_NOFOLLOW) })
	return err == nil && stat.Mode&unix.S_IFMT == unix.S_IFDIR
}

func (p place) rename(to place) error {
	p, to = p.entry(), to.entry()
	if p.fd == unix.AT_FDCWD && to.fd == unix.AT_FDCWD {
		return os.Rename(p.name, to.name)
	}

	var err error
	if to.isDir() { // Like os.Rename, never replace an empty directory.
		_, missing := p.stat()
		err = cmp.Or(errors.Unwrap(missing), error(unix.EEXIST))
	} else {
		err = uninterrupted(func() error { return unix.Renameat(p.fd, p.rest, to.fd, to.rest) })
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: p.name, New: to.name, Err: err}
	}
	return nil
}

func (p place) remove() error {
	p = p.entry()
	asFile := p.call("remove", func() error { return unix.Unlinkat(p.fd, p.rest, 0) })
	if asFile == nil || errors.Is(asFile, fs.ErrNotExist) {
		return asFile
	}

	// Systems disagree on the error of unlinking a directory, but not on that of removing a file as a directory.
	asDir := p.call("remove", func() error { return unix.Unlinkat(p.fd, p.rest, unix.AT_REMOVEDIR) })
	if errors.Is(asDir, unix.ENOTDIR) {
		return asFile
	}
	return asDir
}

// removeAll follows no link in the tree. It removes what it can, and returns the first error.
func (p place) removeAll() error {
	if p.pin == nil || p.rest == "." {
		return os.RemoveAll(p.name)
	}

	err := p.remove()
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	dir, openErr := p.open(os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if errors.Is(openErr, unix.ENOTDIR) || errors.Is(openErr, unix.ELOOP) {
		return err
	} else if openErr != nil {
		return unlessMissing(openErr)
	}
	defer dir.Close()

	names, err := dir.Readdirnames(-1)
	inside := place{pin: p.pin, fd: int(dir.Fd()), name: p.name}
	for _, name := range names {
		err = cmp.Or(err, inside.child(name).removeAll())
	}
	if last := unlessMissing(p.remove()); last != nil {
		return cmp.Or(err, last)
	}
	return nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// space returns the size and the free bytes of the place's file system.
func (p place) space() (total, free int64, err error) {
	var stat unix.Statfs_t
	switch {
	case p.pin == nil:
		err = p.call("statfs", func() error { return unix.Statfs(p.name, &stat) })
	case p.rest == ".":
		err = p.call("statfs", func() error { return unix.Fstatfs(p.fd, &stat) })
	default: // There is no statfsat.
		var f *os.File
		if f, err = p.open(os.O_RDONLY, 0); err == nil {
			err = p.call("statfs", func() error { return unix.Fstatfs(int(f.Fd()), &stat) })
			f.Close()
		}
	}
	if err != nil {
		return 0, 0, err
	}
	total, free = spaceOf(&stat)
	return total, free, nil
}

// statInfo is the result of fstatat. Unlike that of os.Stat, it is unknown to os.SameFile.
type statInfo struct {
	name string
	stat unix.Stat_t
}

func (s *statInfo) Name() string       { return s.name }
func (s *statInfo) Size() int64        { return s.stat.Size }
func (s *statInfo) ModTime() time.Time { return time.Unix(s.stat.Mtim.Unix()) }
func (s *statInfo) IsDir() bool        { return s.Mode().IsDir() }

// Sys returns the same type as os.Stat does. Both types have the layout of the kernel's structure.
func (s *statInfo) Sys() any { return (*syscall.Stat_t)(unsafe.Pointer(&s.stat)) }

func (s *statInfo) Mode() fs.FileMode {
	perm := fs.FileMode(s.stat.Mode).Perm()
	switch s.stat.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		return perm
	case unix.S_IFDIR:
		return perm | fs.ModeDir
	}
	return perm | fs.ModeIrregular
}
