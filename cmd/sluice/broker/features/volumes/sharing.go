package volumes

import (
	"fmt"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

// Sharing names the file system that the write-ahead log shares. It is empty if none is known: partitions or logical
// volumes of one disk, and a host's directory in a container, look like volumes of their own.
type Sharing string

const (
	withData Sharing = "the file system of the data directory"
	withRoot Sharing = "the root file system"
)

// SharingRemedy applies to each Sharing. A start rejects a log that a new mount has hidden, hence the copy.
const SharingRemedy = "stop the node cleanly, then move the directory's files to a volume and mount it there, or remove the setting"

// WALSharing compares the file systems of two directories. One that does not exist is where it would be created.
func WALSharing(dataDir, walDir string) Sharing {
	table := mounts.Read()
	return sharingOf(func(dir string) fileSystem { return fileSystemOf(dir, table) }, dataDir, walDir)
}

func sharingOf(locate func(dir string) fileSystem, dataDir, walDir string) Sharing {
	wal := locate(walDir)
	switch {
	case wal == fileSystem{}:
		return ""
	case wal == locate(dataDir):
		return withData
	case wal == locate("/"):
		return withRoot
	}
	return ""
}

// fileSystem identifies a file system by one of its fields. The zero value means unknown.
type fileSystem struct {
	device uint64 // from stat, which sees through bind mounts
	btrfs  string // from the mount table, because stat gives each subvolume its own device
}

func fileSystemOf(dir string, table mounts.Table) fileSystem {
	dir, _, err := mounts.Resolve(dir)
	if err != nil {
		return fileSystem{}
	}
	if m := table.Holding(dir); m.FSType == "btrfs" {
		return fileSystem{btrfs: fmt.Sprint(m.Major, ":", m.Minor)}
	}

	var stat syscall.Stat_t
	if err := syscall.Stat(dir, &stat); err != nil {
		return fileSystem{}
	}
	return fileSystem{device: uint64(stat.Dev)} //nolint:unconvert // The type depends on the platform.
}
