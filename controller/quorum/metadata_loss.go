package quorum

import (
	"errors"
	"io/fs"
	"path"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/vfs"
)

// metadataLossFile stands in the data directory from MarkMetadataLoss until the broker has registered.
const metadataLossFile = "metadata-lost"

// MarkMetadataLoss makes the next start of a stopped broker suspend deletion by settings. That broker must be the only
// voter of the metadata log by then.
func MarkMetadataLoss(fsys vfs.FS, dir string) error {
	return vfs.WriteFileAtomic(fsys, path.Join(dir, metadataLossFile), nil)
}

// metadataLoss marks the settings as unconfirmed if this start may have lost metadata. The mark is part of the first
// command, so it precedes the registration of every broker, and with it the opening of every partition.
type metadataLoss struct{ pending atomic.Bool }

// load takes the other evidence of a loss.
func (l *metadataLoss) load(o Options, suspected bool) {
	_, err := o.FS.Stat(path.Join(o.Dir, metadataLossFile))
	l.pending.Store(suspected || !errors.Is(err, fs.ErrNotExist))
}

// records returns what must follow a command that has produced img.
func (l *metadataLoss) records(img *meta.Image) []meta.Record {
	if !l.pending.Load() || img.ClusterID() == "" {
		return nil
	}
	return img.UnconfirmedRecords()
}

// settle follows the registration of this broker.
func (l *metadataLoss) settle(o Options) {
	if !l.pending.Swap(false) {
		return
	}
	if err := errors.Join(gate.RemoveDerived(o.FS, path.Join(o.Dir, metadataLossFile)), o.FS.SyncDir(o.Dir)); err != nil {
		o.Logger.Warn("failed to remove the mark of lost metadata; the next start may suspend retention again", "error", err)
	}
}
