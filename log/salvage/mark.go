package salvage

import (
	"errors"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// DamagedFile keeps the log in its directory offline, and holds the reason.
	DamagedFile = "damaged"
	// ForgetfulFile marks a log whose part of the journal was lost.
	ForgetfulFile = "forgetful"
	// InterruptedReason is the content of DamagedFile while a recovery works on a directory.
	InterruptedReason = "sluice recover was interrupted\n"
)

// MarkInterrupted keeps the log in a directory offline until it is recovered. It ignores a missing directory.
func MarkInterrupted(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dir, DamagedFile), []byte(InterruptedReason))
}
