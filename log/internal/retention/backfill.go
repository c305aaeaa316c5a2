package retention

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// Backfill says that the segments which begin before End were written under a retention of AgeMs, or is zero.
//
// The times of a segment cannot replace it. Records that were 30 days old at their write must stay for a retention of
// 7 days, but under one of 30 days they look like the oldest of a copied topic, which must go soon. Raising the
// retention would then delete them earlier.
type Backfill struct {
	End   kafkaproto.Offset
	AgeMs int64
}

// Find narrows b to end with its last segment that is a backfill. It returns zero if there is none.
func (b Backfill) Find(segs []segments.Info) Backfill {
	if b.AgeMs <= 0 {
		return Backfill{}
	}

	for _, s := range slices.Backward(segs) {
		if s.Base < b.End && s.MaxTimestamp >= 0 && isBackfill(s.MaxTimestamp, s.WrittenMs, b.AgeMs) {
			return Backfill{End: s.Next, AgeMs: b.AgeMs}
		}
	}
	return Backfill{}
}

// Merge returns a Backfill that keeps all that b or other keeps of a log with this start offset.
func (b Backfill) Merge(other Backfill, start kafkaproto.Offset) Backfill {
	switch {
	case max(b.End, other.End) <= start:
		return Backfill{}
	case b.End <= start:
		return other
	case other.End <= start:
		return b
	}
	return Backfill{End: max(b.End, other.End), AgeMs: min(b.AgeMs, other.AgeMs)}
}

// covers reports whether a segment was a backfill under the earlier retention.
func (b Backfill) covers(s segments.Info) bool {
	return s.Base < b.End && isBackfill(s.MaxTimestamp, s.WrittenMs, b.AgeMs)
}
