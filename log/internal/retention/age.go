package retention

import "github.com/sluicelog/sluice/log/internal/segments"

// A segment ages from its largest timestamp, so that a copy of a topic expires with the original. That alone would
// delete a backfill seconds after its acknowledgement. With a retention of 7 days, for a segment written today:
//
//	largest timestamp     deleted in
//	2 days ago            5 days
//	6.3 to 7.7 days ago   0.7 days, the least after any write
//	30 days ago           7 days, because it had long expired when it was written
const (
	// graceShare: a segment stays for one part in this many of the retention after its last write.
	graceShare = 10
	// rollShare: a backfill gets a segment of its own rather than lose one part in this many of the retention.
	rollShare = 100
)

// tooOld reports whether the time limit has expired a segment.
func (p Policy) tooOld(s segments.Info, nowMs int64) bool {
	if p.AgeMs <= 0 || ageMs(s, nowMs) <= p.AgeMs {
		return false
	}
	if p.Uploaded || s.WrittenMs < 0 {
		return true
	}

	stay := p.AgeMs / graceShare
	if isBackfill(s.MaxTimestamp, s.WrittenMs, p.AgeMs) || p.Backfill.covers(s) {
		stay = p.AgeMs
	}
	return nowMs-s.WrittenMs > stay
}

// isBackfill reports whether a timestamp had expired by more than the grace at its write. The oldest segment of a live
// topic is always about to expire, and often has when a replica, a mirror or a file copy writes it. As a backfill it would
// keep all later segments for the retention, and so double the partition's size.
func isBackfill(timestamp, writtenMs, retentionMs int64) bool {
	return writtenMs-timestamp-retentionMs/graceShare > retentionMs
}

// ageMs counts from the largest timestamp, or from the last write while that timestamp is in the future, because
// clients' clocks may be ahead. An early last write alone proves nothing: the broker's clock may have been behind.
// A segment with neither has no age.
func ageMs(s segments.Info, nowMs int64) int64 {
	switch {
	case s.MaxTimestamp < 0 && s.WrittenMs < 0:
		return 0
	case s.MaxTimestamp < 0 || s.WrittenMs >= 0 && s.MaxTimestamp > nowMs:
		return nowMs - s.WrittenMs
	}
	return nowMs - s.MaxTimestamp
}

// Active describes the segment that takes appends.
type Active struct{ CreatedMs, MaxTimestamp int64 }

// CutsShort reports whether a batch of a backfill would be deleted early with the other records of the
// active segment. It is false for a new segment, which limits the rolls that a mix of timestamps can cause.
func (a Active) CutsShort(timestamp, retentionMs, nowMs int64) bool {
	if timestamp < 0 || !isBackfill(timestamp, nowMs, retentionMs) || isBackfill(a.MaxTimestamp, nowMs, retentionMs) {
		return false
	}
	return nowMs-max(a.CreatedMs, a.MaxTimestamp) > retentionMs/rollShare
}
