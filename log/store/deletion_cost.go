package store

import (
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	// deletionFilesBytes is what a deletion creates besides the producer state: two indexes of the active segment, the
	// epochs of the window, and the marker of a tiered log.
	deletionFilesBytes = 4 * blockBytes
	// sealedIndexBytes is the least that the indexes of a sealed segment take.
	sealedIndexBytes = 3 * blockBytes
	// overdraftShare: the overdraft is one in this many of the reserve's bytes. It is small, because every start renews it.
	overdraftShare = 64
)

// overdraft lets a few logs delete segments below the floor, although that takes more space than it frees. A full disk
// thus delays retention only where there are many such logs. A log is charged once, because its later deletions replace
// the same files, and a failed one is repeated.
type overdraft struct {
	warning rateLimit

	mu    sync.Mutex
	taken int64
	logs  map[kafkaproto.PartitionID]bool
}

// take charges a log n bytes unless the limit has been reached, and reports whether the log has been charged.
func (o *overdraft) take(id kafkaproto.PartitionID, n, limit int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.logs == nil {
		o.logs = make(map[kafkaproto.PartitionID]bool)
	}

	if !o.logs[id] && o.taken < limit {
		o.logs[id] = true
		o.taken += n
	}
	return o.logs[id]
}

// repay credits n freed bytes.
func (o *overdraft) repay(n int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken = max(o.taken-n, 0)
}

func (o *overdraft) renew() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken = 0
	o.logs = nil
}

// affordsDeletion reports whether the disk has space for the files that must be written before segments are deleted.
// A deletion that frees as much as it writes always goes ahead. The caller does not hold mu.
func (l *Log) affordsDeletion(segs []*segment.Segment) bool {
	s := l.store
	if s.admit(keepsLimit, logFilesBytes) == nil {
		s.overdraft.renew()
		return true
	}
	if l.config.Load().Internal { // see Log.admit
		return true
	}

	growth := l.deletionGrowth(segs)
	if growth <= 0 || s.overdraft.take(l.id, growth, s.o.Reserve/overdraftShare) {
		return true
	}
	if s.overdraft.warning.allow(s.clock.Now(), warnEvery) {
		s.log.Warn("the deletion of tiny segments is postponed, because it would take more disk space than it frees; free some disk space",
			"partition", l.tp.String(), "needed_bytes", growth)
	}
	return false
}

// deletionGrowth estimates the disk space that deleting segments takes, less the space that it frees.
func (l *Log) deletionGrowth(segs []*segment.Segment) int64 {
	growth := int64(deletionFilesBytes)
	for _, seg := range segs {
		growth -= inBlocks(seg.Size())
		if seg.Sealed() {
			growth -= sealedIndexBytes
		}
	}

	sc := l.snapshotNow()
	ends, _ := l.listSidecars(sidecarExt) // after an error, the new state counts in full
	if replaces := len(ends) >= keptSidecars || slices.Contains(ends, sc.end); !replaces {
		growth += inBlocks(int64(len(sc.ours))) + inBlocks(int64(len(sc.kafka)))
	}
	return growth
}

func inBlocks(n int64) int64 { return (n + blockBytes - 1) / blockBytes * blockBytes }
