package store

import (
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// The bytes of partitionLeaderEpoch in a batch header.
const epochFrom, epochTo = 12, 16

// corruptLastEpoch reports whether the last batch that a segment's summary covers has a corrupt byte in its leader epoch, and
// returns its position. No batch CRC covers the epoch. A summary that is unreadable or describes another batch proves nothing.
func corruptLastEpoch(fsys vfs.FS, dir string, base kafkaproto.Offset) (pos int64, isCorrupt bool) {
	sum, _ := segment.ReadSummary(fsys, dir, base)
	if sum == nil || sum.LogSize == 0 {
		return 0, false
	}
	f, err := vfs.Open(fsys, path.Join(dir, segmentName(base)+".log"))
	if err != nil {
		return 0, false
	}
	defer func() { _ = f.Close() }()

	head, pos := make([]byte, batch.HeaderSize), int64(sum.LastPos)
	if n, _ := f.ReadAt(head, pos); n < len(head) || index.CRC(0, head) == sum.LastHeader {
		return 0, false
	}
	for at := epochFrom; at < epochTo; at++ {
		for range 256 { // The last round restores the byte.
			head[at]++
			if index.CRC(0, head) == sum.LastHeader {
				return pos, true
			}
		}
	}
	return 0, false
}
