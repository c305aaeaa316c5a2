package segment

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/vfs"
)

// The bytes of partitionLeaderEpoch in a batch header.
const epochFrom, epochTo = 12, 16

// CorruptLastEpoch reports whether the last batch that a segment's summary covers has a corrupt byte in its leader epoch, and
// returns its position. No batch CRC covers the epoch. A summary that is unreadable or describes another batch proves nothing.
func CorruptLastEpoch(fsys vfs.FS, dir string, base kafkaproto.Offset) (pos int64, isCorrupt bool) {
	sum, _ := ReadSummary(fsys, dir, base)
	if sum == nil || sum.LogSize == 0 {
		return 0, false
	}
	f, err := vfs.Open(fsys, newSegment(fsys, dir, base, Options{}).path(extLog))
	if err != nil {
		return 0, false
	}
	defer func() { _ = f.Close() }()

	head := make([]byte, batch.HeaderSize)
	if pos = int64(sum.LastPos); readFull(f, head, pos) != nil || index.CRC(0, head) == sum.LastHeader {
		return 0, false
	}
	for at := epochFrom; at < epochTo; at++ {
		for range 256 { // The last round restores the byte.
			if head[at]++; index.CRC(0, head) == sum.LastHeader {
				return pos, true
			}
		}
	}
	return 0, false
}
