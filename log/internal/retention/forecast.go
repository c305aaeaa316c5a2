package retention

import (
	"math"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// Retention overtakes a reader at the first segment that expires before the reader has left it. With segments of 1,000
// offsets, and a reader at offset 0 that advances by 100 an hour:
//
//	segment  expires in  the reader leaves it in
//	0        12 h        10 h
//	1000     18 h        20 h                     it is overtaken in 18 h
//
// A forecast looks ahead for half of the time that a record stays, and at most for maxAheadMs.
const maxAheadMs = 3 * 24 * 3600 * 1000

// Reader is a position in a log, with the offsets by which the position and the log end advance in a millisecond.
type Reader struct {
	Offset        kafkaproto.Offset
	Read, Written float64
}

// Loss is the first deletion of records that a reader has not read.
type Loss struct {
	InMs int64
	// BySize is true if Policy.Bytes causes it, and false if Policy.AgeMs does.
	BySize bool
}

// Outlook is a log under a policy at one moment.
type Outlook struct {
	Segments []segments.Info
	Policy   Policy
	NowMs    int64
}

// Overtakes returns the loss that a reader will have soon at its pace, if there is one.
func (o Outlook) Overtakes(r Reader) (loss Loss, overtaken bool) {
	var later, offsets int64 // later is the size of the segments after the current one
	for _, s := range o.Segments {
		later += s.Size
		offsets += int64(s.Next - s.Base)
	}
	bytesPerMs := r.Written * float64(later) / float64(max(offsets, 1))

	for _, s := range o.Segments {
		later -= s.Size
		if s.Next <= o.Policy.Start || s.Size == 0 {
			continue
		}

		byAge, bySize := o.ageExpiry(s), o.sizeExpiry(o.Policy.Bytes-later, bytesPerMs)
		expiry := min(byAge, bySize)
		if expiry == math.MaxInt64 { // Segments are deleted in order.
			return Loss{}, false
		}
		if expiry >= loss.InMs {
			loss = Loss{InMs: expiry, BySize: bySize < byAge}
		}
		if float64(s.Next-r.Offset) > r.Read*float64(loss.InMs) {
			return loss, true
		}
	}
	return Loss{}, false
}

// ageExpiry returns the time until the age limit expires a segment, or math.MaxInt64 if that is not soon.
func (o Outlook) ageExpiry(s segments.Info) int64 {
	aheadMs := min(o.Policy.AgeMs/2, maxAheadMs)
	if !o.Policy.tooOld(s, o.NowMs+aheadMs) {
		return math.MaxInt64
	}
	return int64(sort.Search(int(aheadMs), func(ms int) bool { return o.Policy.tooOld(s, o.NowMs+int64(ms)) }))
}

// sizeExpiry returns the time until the log has grown by the lacking bytes, or math.MaxInt64 if that is not soon.
func (o Outlook) sizeExpiry(lacking int64, bytesPerMs float64) int64 {
	switch {
	case o.Policy.Bytes <= 0:
		return math.MaxInt64
	case lacking <= 0:
		return 0
	case lacking > o.Policy.Bytes/2 || float64(lacking) > bytesPerMs*maxAheadMs:
		return math.MaxInt64
	}
	return int64(float64(lacking) / bytesPerMs)
}
