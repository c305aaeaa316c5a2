package objects

import (
	"io/fs"
	"sync/atomic"

	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// cacheFS makes the remote reader's files take turns with commits. The reader is created before the store.
type cacheFS struct {
	vfs.FS
	store *atomic.Pointer[store.Store]
}

func (c cacheFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return c.store.Load().Background(c.FS).OpenFile(name, flag, perm)
}

// Free leaves out the reserve, which can exceed the free space at which the cache empties itself.
func (c cacheFS) Free(dir string) (int64, error) {
	free, err := c.FS.Free(dir)
	if s := c.store.Load(); s != nil {
		_, reserve := s.FreeSpace()
		free -= reserve
	}
	return max(free, 0), err
}
