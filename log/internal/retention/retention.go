package retention

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// Policy is what a log keeps.
type Policy struct {
	// Start is the log start. The records below it are deleted already, so no limit or hold keeps their segments.
	Start kafkaproto.Offset
	// AgeMs and Bytes are retention.ms and retention.bytes. A value below 1 is no limit.
	AgeMs, Bytes int64
	// Backfill ages from its write, also if AgeMs has risen since.
	Backfill Backfill
	// HeldFrom keeps the limits from deleting this offset and later ones.
	HeldFrom kafkaproto.Offset
	// Uploaded means that a deletion loses no record, so a backfill ages from its timestamps too.
	Uploaded bool
}

// Expired returns how many segments at the front may be deleted. The last segment is the active one, and counts unless
// it is empty. Nothing at or above the high watermark expires.
func Expired(segs []segments.Info, p Policy, hw kafkaproto.Offset, nowMs int64) int {
	excess := -p.Bytes
	for _, s := range segs {
		excess += s.Size
	}
	for i, s := range segs {
		end, active := s.Next, i == len(segs)-1
		if !active {
			end = segs[i+1].Base
		}
		tooOld := p.tooOld(s, nowMs)
		tooLarge := p.Bytes > 0 && excess >= s.Size
		expired := end <= p.Start || (tooOld || tooLarge) && s.Next <= p.HeldFrom
		if !expired || s.Next > hw || active && s.Size == 0 {
			return i
		}
		excess -= s.Size
	}
	return len(segs)
}

// Limits reports which limits have expired the first n segments, where n is a result of Expired. It ignores the segments
// before the log start.
func Limits(segs []segments.Info, n int, p Policy, nowMs int64) (age, bytes bool) {
	for i, s := range segs[:n] {
		end := s.Next
		if i < len(segs)-1 {
			end = segs[i+1].Base
		}

		switch {
		case end <= p.Start:
		case p.tooOld(s, nowMs):
			age = true
		default:
			bytes = true
		}
	}
	return age, bytes
}
