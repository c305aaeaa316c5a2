package cleaner

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
)

// unbounded is a max.compaction.lag.ms from which on the setting counts as not set.
const unbounded = 100 * 365 * 24 * time.Hour

// scanBurst is how many bytes of a log are searched for delete horizons before a round that is due takes over.
const scanBurst = 64 << 20

// HasDeadline reports whether max.compaction.lag.ms is set.
func (p Policy) HasDeadline() bool { return p.MaxCompactionLag > 0 && p.MaxCompactionLag < unbounded }

// expiredJob finds a log that has a tombstone or marker past its delete horizon. The job covers no dirty segment, so it
// gives no tombstone a new horizon, and each ordinary pass causes a bounded number of them.
func (c *Cleaner) expiredJob() *Job {
	for l := range c.env.Logs {
		if !cleanable(l) || c.env.NowMs() == 0 {
			continue
		}
		clean := c.cleanSegments(l)
		switch horizon, err := c.earliestHorizon(l, clean); {
		case err != nil:
			c.failed(l, err)
		case horizon <= c.env.NowMs():
			end := clean[len(clean)-1].NextOffset()
			return &Job{log: l, policy: l.Policy(), from: end, to: end}
		}
	}
	return nil
}

// cleanSegments returns the sealed segments that have been compacted entirely.
func (c *Cleaner) cleanSegments(l Log) []*segment.Segment {
	from, segs := c.from[l.TP()], l.SegmentList()
	if from > l.StableEnd() {
		return nil
	}
	n, now, written := 0, c.env.NowMs(), sync.OnceValue(l.WriteTimes)
	for n < len(segs)-1 && segs[n+1].BaseOffset() <= from && segs[n].Sealed() && !c.tooYoung(l, segs[n], written, true, now) {
		n++
	}
	return segs[:n]
}

// maxClockSkew is the default of message.timestamp.after.max.ms.
const maxClockSkew = time.Hour

// tooYoung reports whether min.compaction.lag.ms keeps a pass out of a segment. The lag also applies before the
// checkpoint until a pass has verified it, because it may be stale. A timestamp far in the future exempts its whole
// segment there, also after the verification has moved the checkpoint back: no pass would ever get past it.
// Elsewhere a segment with a future timestamp ages from its last write, as it does for retention.
func (c *Cleaner) tooYoung(l Log, seg *segment.Segment, written func() segments.WriteTimes, beforeCheckpoint bool, nowMs int64) bool {
	largest, _ := seg.LargestTimestamp()
	s, future := l.State(), nowMs > 0 && largest > nowMs && largest > c.env.LateMs()+maxClockSkew.Milliseconds()
	if beforeCheckpoint && s.trusted() || future && (beforeCheckpoint || seg.NextOffset() <= s.resumeTo) {
		return false
	}
	lag := l.Policy().MinCompactionLag
	if lag > 0 && largest > nowMs {
		if ms := written().Of(seg.BaseOffset()); ms >= 0 {
			largest = ms
		}
	}
	return lag > 0 && largest > nowMs-lag.Milliseconds()
}

// horizonReader returns the delete horizon of a batch, limited to delete.retention.ms after the cleaner first saw it.
type horizonReader func(horizon int64, has bool) (int64, bool)

// horizonsAt returns a horizonReader whose results do not change as time passes.
func (c *Cleaner) horizonsAt(l Log, nowMs int64) horizonReader {
	future, retention, steady := &l.State().future, l.Policy().DeleteRetention.Milliseconds(), c.env.Clock.Steady().Milliseconds()
	return func(horizon int64, has bool) (int64, bool) {
		if has {
			horizon = future.Limit(horizon, horizon-retention, nowMs, steady) + retention
		}
		return horizon, has
	}
}

// earliestHorizon returns when a pass can next remove something from the clean segments. It reads each segment once.
func (c *Cleaner) earliestHorizon(l Log, clean []*segment.Segment) (int64, error) {
	s, earliest, scanned := l.State(), int64(math.MaxInt64), int64(0)
	now, policy := c.env.NowMs(), l.Policy()
	changed := policy.HasDeadline() != s.erases || policy.DeleteRetention != s.keeps
	if changed || now < s.nowMs-clock.MaxSkew.Milliseconds() {
		s.erases, s.keeps = policy.HasDeadline(), policy.DeleteRetention
		s.passedMs, s.horizons = 0, nil
	}
	s.nowMs = now
	for i, seg := range clean {
		horizon, known := s.horizons[seg]
		if !known {
			kept := kafkaproto.Offset(-1)
			if i == len(clean)-1 {
				kept = seg.NextOffset() - 1
			}
			var err error
			if horizon, err = c.scanHorizons(l, seg, kept); err != nil {
				return 0, err
			}
			if s.horizons == nil {
				s.horizons = make(map[*segment.Segment]int64)
			}
			s.horizons[seg] = horizon
			scanned += seg.Size()
		}
		earliest = min(earliest, horizon)
		if scanned > scanBurst && len(c.wake) > 0 { // the next round continues here
			break
		}
	}
	if len(s.horizons) > len(clean) {
		maps.DeleteFunc(s.horizons, func(seg *segment.Segment, _ int64) bool { return !slices.Contains(clean, seg) })
	}
	return earliest, nil
}

// scanHorizons returns the earliest delete horizon of a segment's tombstones and markers. It skips those that the last
// pass kept although they had expired, and the one at offset last if every pass keeps it.
func (c *Cleaner) scanHorizons(l Log, seg *segment.Segment, last kafkaproto.Offset) (int64, error) {
	s, earliest, limited := l.State(), int64(math.MaxInt64), c.horizonsAt(l, c.env.NowMs())
	_, err := seg.ScanHeaders(0, func(h batch.Header, pos int64) error {
		if horizon, ok := limited(h.DeleteHorizon()); ok && horizon < earliest && horizon > s.passedMs {
			b, err := seg.ReadBatch(pos, nil)
			if err != nil {
				return err
			}
			// A batch that cannot be read is kept, so its horizon is of no interest.
			_, _ = b.Walk(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
				if b.IsControl() && r.Offset != last || !b.IsControl() && r.Value == nil && (r.Offset != last || s.erases) {
					earliest = horizon
				}
				return earliest != horizon, nil
			})
		}
		return c.pace.Take(h.Size())
	})
	return earliest, err
}
