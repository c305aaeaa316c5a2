package vfs

import "io/fs"

// Unsynced returns a file system that skips all syncs, for data that need not survive a power loss.
func Unsynced(under FS) FS { return unsyncedFS{under} }

type unsyncedFS struct{ FS }

func (u unsyncedFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (unsyncedFS) SyncDir(string) error { return nil }
func (unsyncedFS) SyncFS(string) error  { return nil }

type unsyncedFile struct{ File }

func (unsyncedFile) Sync() error                  { return nil }
func (f unsyncedFile) Reserve(off, n int64) error { return Reserve(f.File, off, n) }
