package volumes

import (
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

const (
	// maxLowMark is below the free space that docs/operate/sizing.md recommends for a large disk.
	maxLowMark = 250e9
	// ampleHeadroom is enough for a node that stores less than its headroom.
	ampleHeadroom = 10e9
)

// lowMark returns the headroom below which a disk of a size can count as filling up.
func lowMark(size int64) int64 { return min(size/10, maxLowMark) }

// isFilling reports whether a disk deserves a warning. A workstation's large disk is often nearly full of other files
// while a small broker has plenty of space, so ample headroom counts as low only if the node's logs are larger.
func isFilling(size, headroom int64, stored func() int64) bool {
	if headroom >= lowMark(size) {
		return false
	}
	return headroom < ampleHeadroom || headroom < stored()
}

func storedBytes(logs []*store.Log) (n int64) {
	for _, l := range logs {
		n += l.Size()
	}
	return n
}

// uploadedBytes returns the size of the local segments that are also in object storage. The store deletes them when
// the disk is low, so a tiered topic without a local limit fills the disk by design.
func uploadedBytes(logs []*store.Log) (n int64) {
	for _, l := range logs {
		uploaded := l.Remote()
		if uploaded.State != bucket.Tiered {
			continue
		}
		if c := l.Config(); !c.Tiering.Enabled || c.Compact {
			continue
		}

		for _, s := range l.Sources().Local() {
			if s.NextOffset() > uploaded.End {
				break
			}
			n += s.Size()
		}
	}
	return n
}
