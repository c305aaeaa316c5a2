package store

import (
	"errors"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/retention"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// The time of a segment's last write keeps a backfill from expiring at once. Between runs it is the modification time
// of the .log file. Compaction, snapshots and uploads pass it on, so that a copy is not taken for a backfill. Where it
// is lost, the later time of the copy takes its place, which only delays a deletion.

// datedView returns the segments, and the time of the last write to the active one.
func (l *Log) datedView() (view *segments.View, appendedMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.list.View(), l.mu.appendedMs
}

// recordedInfos describes the segments on this disk, with their write times as the clocks gave them.
func (l *Log) recordedInfos() (*segments.View, []segments.Info) {
	view, appendedMs := l.datedView()
	return view, view.Infos(l.store.fs, appendedMs)
}

// localInfos is recordedInfos for ageing, with no write time in the future. Such times must not be stored.
func (l *Log) localInfos(nowMs int64) (*segments.View, []segments.Info) {
	view, infos := l.recordedInfos()
	l.written.local.Limit(infos, retentionTimes(l.store, nowMs))
	return view, infos
}

// WriteTimes implements cleaner.Log.
func (l cleanerLog) WriteTimes() segments.WriteTimes {
	_, infos := l.localInfos(l.store.nowMs())
	return infos
}

// writeTimes are the times that copies inherit.
func (l *Log) writeTimes() segments.WriteTimes {
	_, infos := l.recordedInfos()
	return infos
}

// lastWrite returns the latest write time of some local segments, or -1.
func (l *Log) lastWrite(segs []*segment.Segment) int64 {
	view, appendedMs := l.datedView()
	latest := int64(-1)
	for _, seg := range segs {
		latest = max(latest, view.LastWrite(seg.BaseOffset(), l.store.fs, appendedMs))
	}
	return latest
}

// backdate gives the copy of a segment the write time of its original, if that is known.
func (l *Log) backdate(seg *segment.Segment, writtenMs int64) {
	if writtenMs <= 0 {
		return
	}

	err := vfs.Backdate(l.store.fs, seg.Path(), time.UnixMilli(writtenMs))
	if err != nil && !errors.Is(err, vfs.ErrUnsupported) {
		l.store.log.Debug("failed to set a segment's modification time; it may expire later", "file", seg.Path(), "error", err)
	}
}

// startsBackfill reports whether a batch needs a new segment in order to stay for the retention. The caller holds mu.
func (l *Log) startsBackfill(c *Config, b batch.Batch, nowMs int64) bool {
	if !c.Delete || c.RetentionAge <= 0 {
		return false
	}

	largest, _ := l.mu.active.LargestTimestamp()
	active := retention.Active{CreatedMs: l.mu.createdMs, MaxTimestamp: largest}
	return active.CutsShort(b.MaxTimestamp(), c.RetentionAge.Milliseconds(), nowMs)
}
