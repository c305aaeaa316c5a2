package volume

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setApart gives a command its own mount namespace and process group, so that it outlives the mounts of its parent.
func setApart(c *exec.Cmd) {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Unshareflags: unix.CLONE_NEWNS}
}

// detach removes a mount from this namespace. Its file system ends with its last user.
func detach(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// startWriteback sends a file's dirty pages to the device, without a flush.
func startWriteback(f *os.File) error {
	return unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// populate allocates the pages of a mapping, which otherwise the first write to each does.
func populate(mapping []byte) { _ = unix.Madvise(mapping, unix.MADV_POPULATE_WRITE) }

// SleepUntil is more precise than time.Sleep, which can round up to a millisecond.
func SleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		pause := unix.NsecToTimespec(int64(left))
		_ = unix.Nanosleep(&pause, nil) // The loop continues after a signal.
	}
}
