package window

import (
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// maxSuspectSets bounds the memory of a window in which many deliveries fail.
const maxSuspectSets = 64

// suspectFrom returns the number of deliveries after which a record is offered in smaller sets.
func (p *Policy) suspectFrom() int16 { return max(2, (p.DeliveryLimit+1)/2) }

// suspectSet is the last delivery of some records before they are throttled.
type suspectSet struct {
	span Range // of those records
	size int   // of the whole delivery
}

// suspectSets holds the latest sets, oldest first. They are not stored: without its set, a record is throttled by the size
// of the request alone.
type suspectSets []suspectSet

// deliveredWith returns the size of the set that an offset belongs to, or math.MaxInt.
func (s suspectSets) deliveredWith(off kafkaproto.Offset) int {
	for _, set := range slices.Backward(s) {
		if set.span.First <= off && off <= set.span.Last {
			return set.size
		}
	}
	return math.MaxInt
}

// noteSuspects remembers a delivery if its failure would throttle some of its records.
func (w *Window) noteSuspects(delivery []Acquired) {
	set := suspectSet{span: Range{First: lastOffset, Last: -1}}
	for _, a := range delivery {
		set.size += a.Len()
		if a.Deliveries == w.Policy.suspectFrom() {
			set.span = Range{First: min(set.span.First, a.First), Last: a.Last}
		}
	}

	if set.span.Last >= 0 {
		dropped := max(0, len(w.suspects)+1-maxSuspectSets)
		w.suspects = append(slices.Delete(w.suspects, 0, dropped), set)
	}
}
