package store

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/internal/retention"
)

// Forecast applies the log's limits to its segments as they are now. It ignores the holds, which end.
//
// The result returns the time until a reader at an offset loses records, if that is soon. The reader and the log end advance
// by so many offsets a second. bySize is true if retention.bytes causes the loss, and false if retention.ms does.
func (l *Log) Forecast() func(offset kafkaproto.Offset, read, written float64) (in time.Duration, bySize, expected bool) {
	outlook := l.outlook()
	return func(offset kafkaproto.Offset, read, written float64) (time.Duration, bool, bool) {
		loss, expected := outlook.Overtakes(retention.Reader{Offset: offset, Read: read / 1000, Written: written / 1000})
		return units.Duration(loss.InMs, time.Millisecond), loss.BySize, expected
	}
}

// outlook has no segments while retention deletes nothing.
func (l *Log) outlook() retention.Outlook {
	c, nowMs := l.config.Load(), l.store.nowMs()
	limited := c.Delete && (c.RetentionAge > 0 || c.RetentionBytes > 0)
	if !limited || nowMs == 0 || !l.Gate().Allows(retentionRule) {
		return retention.Outlook{}
	}

	p := retention.Policy{Start: l.StartOffset(), AgeMs: c.RetentionAge.Milliseconds(), Bytes: c.RetentionBytes}
	view, local := l.localInfos(nowMs)
	l.backfill.mu.Lock()
	p.Backfill = l.backfill.found
	l.backfill.mu.Unlock()

	remote, err := l.remoteInfos(view, local[0].WrittenMs, nowMs)
	if err != nil { // A segment has just gone.
		return retention.Outlook{}
	}
	return retention.Outlook{Segments: append(remote, local...), Policy: p, NowMs: nowMs}
}
