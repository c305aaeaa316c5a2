package node

import (
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/sluicelog/sluice/cmd/sluice/internal/authn"
	"github.com/sluicelog/sluice/log/vfs"
)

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

// dataFS returns the machine's file system with the modes for the data directory. A world-readable directory stays so,
// because a backup job may depend on it, also for files that are created or replaced later. Its lock file, which is
// never replaced, shows which kind it is.
func dataFS(o Options) vfs.FS {
	if o.Static.Get("sluice.data.world.readable") == "true" {
		return vfs.OS()
	}
	if !worldReadable(path.Join(o.Dir, "LOCK")) {
		return privateFS{vfs.OS()}
	}
	if worldReadable(o.Dir) && (authn.Required(o.Static) || o.Static.Authorization().Enabled) {
		o.Logger.Warn("all local users can read the records and credentials in the data directory; stop the broker and run "+
			"chmod -R o-rwx on it, or set sluice.data.world.readable=true", "dir", o.Dir)
	}
	return vfs.OS()
}

func worldReadable(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&othersRead != 0
}
