package store

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
)

// CheckDir returns the error with which Open would reject the layout or format version of Dir. It writes nothing.
func (o *Options) CheckDir() error {
	fsys, dir := o.FS, o.Dir
	if fsys == nil {
		fsys = vfs.OS()
	}
	if err := checkOneDir(dir); err != nil {
		return err
	}
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, gone, ok := partitionDir(e.Name())
		return ok && !gone && e.IsDir() || e.Name() == formatFile
	}) {
		return checkFormat(fsys, dir, true)
	}
	return err
}
