package kraft

import (
	"path"
	"syscall"

	"github.com/sluicelog/sluice/log/vfs"
)

// kafkaIsRunning reports whether a process holds Kafka's lock on the directory, which is a POSIX record lock.
func kafkaIsRunning(fsys vfs.FS, dir string) bool {
	f, err := vfs.Open(fsys, path.Join(dir, ".lock"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	file, lock := vfs.OSFile(f), syscall.Flock_t{Type: syscall.F_WRLCK}
	return file != nil && syscall.FcntlFlock(file.Fd(), syscall.F_GETLK, &lock) == nil && lock.Type != syscall.F_UNLCK
}
