package store

import "github.com/sluicelog/sluice/log/vfs"

const (
	// internalShare: a segment of a compacted internal log takes one in this many of the free bytes, and at least
	// minInternalSegment. The active segments of the default 150 internal partitions then fit into a third of them.
	internalShare      = 512
	minInternalSegment = 64 << 10
	// limitShare: a segment takes one in this many of the bytes that its log retains, and at least minLimitedSegment.
	limitShare        = 4
	minLimitedSegment = 1 << 20
)

// rollBytes is the size at which the active segment is rolled. Only closed segments are compacted, so an internal log
// rolls before segment.bytes if the disk has little free space.
func (l *Log) rollBytes(c *Config) int64 {
	if limit := l.store.space.internalSegment.Load(); c.Internal && c.Compact && limit > 0 {
		return min(limit, int64(c.SegmentBytes))
	}
	return c.segmentLimit()
}

// segmentLimit is segment.bytes, or less if a size limit needs smaller segments, because only whole ones are deleted.
func (c *Config) segmentLimit() int64 {
	limit := int64(c.SegmentBytes)
	if c.Delete && c.RetentionBytes > 0 {
		limit = min(limit, max(c.RetentionBytes/limitShare, minLimitedSegment))
	}
	if c.Tiering.Enabled && !c.Compact && c.Tiering.LocalBytes > 0 {
		limit = min(limit, max(c.Tiering.LocalBytes/limitShare, minLimitedSegment))
	}
	return limit
}

// rollIfAged applies segment.ms and max.compaction.lag.ms without waiting for an append.
func (l *Log) rollIfAged() error {
	c := l.config.Load()
	l.mu.Lock()
	active := l.mu.active
	first, filled := active.FirstTimestamp()
	aged := l.store.steady.Millis()-l.mu.createdMs > c.rollAge().Milliseconds()
	l.mu.Unlock()
	// After a restart createdMs is the time of the last write, which is too late for a deadline.
	overdue := c.Compact && c.MaxCompactionLag > 0 && first >= 0 && l.store.nowMs()-first > c.MaxCompactionLag.Milliseconds()
	if !filled || !aged && !overdue {
		return nil
	}

	purpose := savesTime // retention rolls an expired segment itself
	if c.Compact {
		purpose = keepsLimit // the cleaner sees only sealed segments
	}
	if err := l.rollFor(purpose); !vfs.IsNoSpace(err) {
		return err
	}
	return nil
}
