package datadir

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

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

// FS returns the machine's file system with the modes for dir. A world-readable directory stays so, also for files that
// are created later, because a backup job may depend on it.
func FS(dir string) vfs.FS {
	if Public(dir) {
		return vfs.OS()
	}
	return privateFS{vfs.OS()}
}

// Public reports whether the files of dir are created readable by all users.
func Public(dir string) bool { return WorldReadable(filepath.Join(dir, lockFile)) }

// WorldReadable reports whether a file exists and all users may read it.
func WorldReadable(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&othersRead != 0
}

// CheckOwner returns an error if this process runs as root and dir belongs to another user. That user's broker could not
// open the files that this process creates.
func CheckOwner(dir string) error {
	lock, _ := os.Stat(filepath.Join(dir, lockFile)) // A backup may lack the file.
	whole, _ := os.Stat(dir)                         // The caller reports a missing directory.
	info := cmp.Or(lock, whole)
	if info == nil || os.Geteuid() != 0 {
		return nil
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || stat.Uid == 0 {
		return nil
	}
	id := strconv.FormatUint(uint64(stat.Uid), 10)
	name := "'#" + id + "'"
	if u, err := user.LookupId(id); err == nil {
		name = u.Username
	}
	return fmt.Errorf("%s belongs to another user, whose broker cannot open files that root creates; run the command with sudo -u %s", dir, name)
}
