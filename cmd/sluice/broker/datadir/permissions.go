package datadir

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicelog/sluice/log/vfs"
)

// lockFile is never replaced, so its owner and mode are those of the broker that created the directory.
const lockFile = "LOCK"

const (
	othersRead fs.FileMode = 0o004
	othersAny  fs.FileMode = 0o007
)

// privateFS creates files and directories without permissions for other users.
type privateFS struct{ vfs.FS }

// OpenFile implements vfs.FS.
func (p privateFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return p.FS.OpenFile(name, flag, perm&^othersAny)
}

// MkdirAll implements vfs.FS.
func (p privateFS) MkdirAll(name string, perm fs.FileMode) error {
	return p.FS.MkdirAll(name, perm&^othersAny)
}

// Lock implements vfs.FS.
func (p privateFS) Lock(name string) (io.Closer, error) {
	if f, err := p.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o640); err == nil { // Lock reports any real failure.
		_ = f.Close()
	}
	return p.FS.Lock(name)
}

// FS returns a file system with the modes for dir. A world-readable directory stays so, also for files that are created
// later, because a backup job may depend on it.
func FS(under vfs.FS, dir string) vfs.FS {
	if Public(dir) {
		return under
	}
	return privateFS{under}
}

// Public reports whether the files of dir are created readable by all users.
func Public(dir string) bool { return WorldReadable(filepath.Join(dir, lockFile)) }

// WorldReadable reports whether a file exists and all users may read it.
func WorldReadable(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&othersRead != 0
}
