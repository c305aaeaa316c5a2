package cluster

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// executableMemory returns a file that, unlike one on a disk, can be written while it runs.
func executableMemory() (*os.File, error) {
	fd, err := unix.MemfdCreate("sluice", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a file in memory: %w", err)
	}
	return os.NewFile(uintptr(fd), "sluice"), nil
}
