package vfs

import (
	"errors"
	"os"
	"path"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTrustSyncFS(t *testing.T) {
	for _, c := range []struct {
		release string
		fsType  uint32
		trusted bool
	}{
		{"5.17.0", unix.EXT4_SUPER_MAGIC, true},
		{"6.1.0-18-amd64", unix.XFS_SUPER_MAGIC, true},
		{"6.8.0", unix.BTRFS_SUPER_MAGIC, true},
		{"5.16.20", unix.EXT4_SUPER_MAGIC, false},
		{"5.8.0", unix.XFS_SUPER_MAGIC, false},
		{"4.19.0", unix.EXT4_SUPER_MAGIC, false},
		{"unknown", unix.EXT4_SUPER_MAGIC, false},
		{"6.8.0", unix.FUSE_SUPER_MAGIC, false},
		{"6.8.0", unix.OVERLAYFS_SUPER_MAGIC, false},
		{"6.8.0", unix.NFS_SUPER_MAGIC, false},
		{"6.8.0", unix.V9FS_MAGIC, false},
	} {
		if err := trustSyncFS(c.release, c.fsType); (err == nil) != c.trusted {
			t.Errorf("kernel %s, file system %#x: %v, want trusted = %t", c.release, c.fsType, err, c.trusted)
		}
	}
}

// Like FUSE, procfs accepts syncfs and does nothing.
func TestSyncFSRejectsUnknownFileSystem(t *testing.T) {
	fsys := OS()
	defer fsys.Close()
	if err := fsys.SyncFS("/proc/self/fdinfo"); !errors.Is(err, ErrUnsupported) {
		t.Errorf("SyncFS = %v, want ErrUnsupported", err)
	}
}

func TestSyncFSRejectsDirectoryOnTwoFileSystems(t *testing.T) {
	dir := t.TempDir()
	d, err := os.Open(dir)
	if err = errors.Join(err, os.Symlink("/proc/self", path.Join(dir, "journal"))); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = newFSHandle(OS().pins.locate(dir), d).sync()
	if !errors.Is(err, ErrUnsupported) || checkSyncFS(d) == nil && !strings.Contains(err.Error(), `"journal"`) {
		t.Errorf("sync = %v, want ErrUnsupported that names the journal", err)
	}
}

// The directory is renamed after it is locked, so only a descriptor opened by Lock can reach it.
func TestSyncFSUsesDescriptorOfLock(t *testing.T) {
	fsys, dir := OS(), t.TempDir()
	lock, err := fsys.Lock(path.Join(dir, "LOCK"))
	if err = errors.Join(err, os.Rename(dir, dir+".moved")); err != nil {
		t.Fatal(err)
	}
	if err := fsys.SyncFS(dir + "/"); err != nil && !errors.Is(err, ErrUnsupported) {
		t.Errorf("SyncFS while locked: %v", err)
	}
	lock.Close()
	wantErr(t, fsys.SyncFS(dir), os.ErrNotExist)
}

func TestSyncFailureReachesEveryCaller(t *testing.T) {
	var guard syncGuard
	for _, reported := range []error{unix.EIO, nil} {
		wantErr(t, guard.do(func(*os.File) error { return reported }, nil), unix.EIO)
	}
}

// A child process has a copy of each descriptor from fork until exec.
func TestCloseReleasesLockDespiteCopyOfDescriptor(t *testing.T) {
	fsys, name := OS(), path.Join(t.TempDir(), "LOCK")
	defer fsys.Close()
	lock, err := fsys.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := unix.Dup(int(lock.(*dirLock).file.Fd()))
	if err = errors.Join(err, lock.Close()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(inherited) }()
	if lock, err = fsys.Lock(name); err == nil {
		err = lock.Close()
	}
	if err != nil {
		t.Error(err)
	}
}

func TestSpaceCountsFragments(t *testing.T) {
	if total, free := spaceOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 2}); total != 40960 || free != 8192 {
		t.Errorf("%d bytes, of which %d are free", total, free)
	}
}
