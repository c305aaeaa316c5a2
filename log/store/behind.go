package store

import (
	"errors"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/log/segment"
)

// Behind is what a replica lacks that has the entries up to index, in offsets and in bytes of batches. Below
// raft's window, where it would be sent files, that is everything. It may be called by any goroutine.
func (l *Log) Behind(index uint64) (offsets, bytes int64, err error) {
	end := l.EndOffset()
	from, err := l.endOfPrefix(l.raft.view.Load(), index, l.raft.last.Load())
	switch {
	case errors.Is(err, raft.ErrCompacted):
		from = l.SnapshotStart()
	case err != nil:
		return 0, 0, err
	}
	segs := l.list.Local()
	for i := len(segs) - 1; i >= 0; i-- {
		if segs[i].BaseOffset() < from {
			pos, err := segs[i].Lookup(from)
			if errors.Is(err, segment.ErrNotFound) {
				break
			}
			return max(int64(end-from), 0), bytes + max(segs[i].Size()-pos, 0), err
		}
		bytes += segs[i].Size()
	}
	return max(int64(end-from), 0), bytes, nil
}
