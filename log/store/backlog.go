package store

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	// backlogShare: the seal backlog gets one in this many of Options.MaxOpenFiles, and at least minBacklog.
	backlogShare = 4
	minBacklog   = 32
	// maxQueuedSidecars is how many encoded producer states one log keeps in the backlog. For further segments the
	// janitor encodes the current state when it seals them.
	maxQueuedSidecars = 8
	// backlogNudge is how often a full backlog wakes the janitor.
	backlogNudge = 10 * time.Millisecond
)

// sealBacklog counts the segments that were rolled and are not sealed yet. Each holds a file descriptor and its
// indexes in memory.
//
// At the limit a roll is postponed, and the active segment grows past segment.bytes or segment.ms. The append
// cannot wait instead: a segment is sealed only after it has committed, and that can depend on this very append.
type sealBacklog struct {
	limit          int
	nudge, warning rateLimit

	mu    sync.Mutex
	total int
	byLog map[*Log]int
}

func newSealBacklog(maxOpenFiles int) *sealBacklog {
	return &sealBacklog{limit: max(maxOpenFiles/backlogShare, minBacklog), byLog: make(map[*Log]int)}
}

// reserve takes a slot for a roll of l if one is free. Half of the slots are kept for logs that hold none, so that
// a partition without a quorum cannot keep the others from rolling.
func (b *sealBacklog) reserve(l *Log) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.total >= b.limit || b.total >= b.limit/2 && b.byLog[l] > 0 {
		return false
	}
	b.total++
	b.byLog[l]++
	return true
}

// add changes the number of slots that l holds, regardless of the limit.
func (b *sealBacklog) add(l *Log, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total += n
	if b.byLog[l] += n; b.byLog[l] == 0 {
		delete(b.byLog, l)
	}
}

func (b *sealBacklog) heldBy(l *Log) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byLog[l]
}

// diskBytes estimates the disk space that sealing the segments will take.
func (b *sealBacklog) diskBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(b.total) * logFilesBytes
}

func (b *sealBacklog) full() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total >= b.limit
}

// rollIfDueLocked starts a new segment for a batch that ends at offset last, if a roll is due and a descriptor is
// available for it. A batch that the segment format cannot address always rolls. The caller holds mu.
func (l *Log) rollIfDueLocked(b batch.Batch, last kafkaproto.Offset, nowMs int64) (rolled bool, err error) {
	if !l.mustRoll(b, last, nowMs) {
		return false, nil
	}
	backlog, optional := l.store.janitor.backlog, l.mu.active.Fits(last, len(b))
	if backlog.reserve(l) {
		defer backlog.add(l, -1) // the seal job holds its own slot
	} else if optional {
		l.rollPostponed("too many segments are waiting to be sealed")
		return false, nil
	}
	if err = l.rollLocked(nowMs); optional && outOfDescriptors(err) {
		l.rollPostponed(err.Error())
		return false, nil
	}
	return err == nil, err
}

func (l *Log) rollPostponed(reason string) {
	j, now := l.store.janitor, l.store.clock.Now()
	if j.backlog.nudge.allow(now, backlogNudge) {
		j.kick()
	}
	if j.backlog.warning.allow(now, warnEvery) {
		l.store.log.Warn("segment rolls are postponed, so segments may exceed segment.bytes and segment.ms; "+
			"raise these, or ulimit -n and sluice.max.open.files",
			"partition", l.tp.String(), "reason", reason, "backlog_limit", j.backlog.limit)
	}
}
