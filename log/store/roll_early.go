package store

import "github.com/sluicelog/sluice/log/vfs"

const (
	// internalShare: a segment of a compacted internal log takes one in this many of the free bytes, and at least
	// minInternalSegment. The active segments of the default 150 internal partitions then fit into a third of them.
	internalShare      = 512
	minInternalSegment = 64 << 10
)

// rollBytes is the size at which the active segment is rolled. Only closed segments are compacted, so an internal log
// rolls before segment.bytes if the disk has little free space.
func (l *Log) rollBytes(c *Config) int64 {
	if limit := l.store.space.internalSegment.Load(); c.Internal && c.Compact && limit > 0 {
		return min(limit, int64(c.SegmentBytes))
	}
	return int64(c.SegmentBytes)
}

// rollIfAged applies segment.ms and max.compaction.lag.ms without waiting for an append.
func (l *Log) rollIfAged() error {
	c := l.config.Load()
	l.mu.Lock()
	first, filled := l.mu.active.FirstTimestamp()
	aged := l.store.steady.Millis()-l.mu.createdMs > c.rollAge().Milliseconds()
	l.mu.Unlock()
	// After a restart createdMs is the time of the last write, which is too late for a deadline.
	overdue := c.Compact && c.MaxCompactionLag > 0 && first >= 0 && l.store.nowMs()-first > c.MaxCompactionLag.Milliseconds()
	if !filled || !aged && !overdue {
		return nil
	}
	if err := l.Roll(); !vfs.IsNoSpace(err) {
		return err
	}
	return nil
}
