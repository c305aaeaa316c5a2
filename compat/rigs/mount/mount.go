package mount

import (
	"io"
	"io/fs"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/log/vfs"
)

// At returns root with disk mounted at dir. Both receive whole names.
func At(root vfs.FS, dir string, disk vfs.FS) vfs.FS { return &mounted{root, disk, dir} }

type mounted struct {
	root, disk vfs.FS
	dir        string
}

func (m *mounted) has(name string) bool {
	rest, ok := strings.CutPrefix(name, m.dir)
	return ok && (rest == "" || rest[0] == '/')
}

func (m *mounted) of(name string) vfs.FS {
	if m.has(name) {
		return m.disk
	}
	return m.root
}

func (m *mounted) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return m.of(name).OpenFile(name, flag, perm)
}

func (m *mounted) Rename(from, to string) error {
	if m.has(from) != m.has(to) {
		return syscall.EXDEV
	}
	return m.of(from).Rename(from, to)
}

func (m *mounted) Remove(name string) error                   { return m.of(name).Remove(name) }
func (m *mounted) RemoveAll(name string) error                { return m.of(name).RemoveAll(name) }
func (m *mounted) MkdirAll(name string, p fs.FileMode) error  { return m.of(name).MkdirAll(name, p) }
func (m *mounted) ReadDir(name string) ([]fs.DirEntry, error) { return m.of(name).ReadDir(name) }
func (m *mounted) Stat(name string) (fs.FileInfo, error)      { return m.of(name).Stat(name) }
func (m *mounted) SyncDir(dir string) error                   { return m.of(dir).SyncDir(dir) }
func (m *mounted) SyncFS(dir string) error                    { return m.of(dir).SyncFS(dir) }
func (m *mounted) Lock(name string) (io.Closer, error)        { return m.of(name).Lock(name) }
func (m *mounted) Free(dir string) (int64, error)             { return m.of(dir).Free(dir) }
func (m *mounted) Capacity(dir string) (int64, error)         { return m.of(dir).Capacity(dir) }
