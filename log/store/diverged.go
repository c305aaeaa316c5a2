package store

import (
	"path"

	"github.com/sluicelog/sluice/log/vfs"
)

// divergedFile marks a replica with committed entries that its leader lacks.
const divergedFile = "diverged"

// MarkDiverged is MarkCorrupt for a replica that may have the only copy of some committed records. When the replica is
// replaced, its directory stays until the operator removes it. After an error the log is unchanged.
func (l *Log) MarkDiverged(cause error) error {
	l.dirMu.Lock()
	err := l.Offline()
	if err == nil {
		err = vfs.WriteFileAtomic(l.store.fs, path.Join(l.dir, divergedFile), nil)
	}
	l.dirMu.Unlock()
	if err == nil {
		l.MarkCorrupt(cause)
	}
	return err
}
