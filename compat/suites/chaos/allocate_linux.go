package chaos

import (
	"os"
	"syscall"
)

func allocate(f *os.File, at, size int64) error { return syscall.Fallocate(int(f.Fd()), 0, at, size) }
