package window

import (
	"cmp"
	"container/heap"
	"iter"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Offer is records that can be acquired.
type Offer struct {
	Ranges []Range // ascending, not adjacent
	Count  int
	// Throttled means that no record may be added, because of records that failed repeatedly.
	Throttled bool
}

// Offer selects at most limit deliverable records at or after an offset, lowest first.
func (w *Window) Offer(wall int64, from kafkaproto.Offset, limit int) Offer {
	return w.offer(w.runs.dueBy(Range{from, w.scanned - 1}, wall), limit)
}

// MostOverdue selects the at most limit deliverable records of a range that fell due first.
func (w *Window) MostOverdue(wall int64, within Range, limit int) Offer {
	return w.offer(w.runs.byDue(within.clip(Range{0, w.scanned - 1}), wall), limit)
}

// offer takes the leading candidates.
//
// One record that crashes its consumer also uses up the deliveries of the records fetched with it. As in Kafka,
// records past half of the delivery limit are therefore offered in ever smaller sets, and alone on the last attempt.
func (w *Window) offer(candidates iter.Seq[run], limit int) Offer {
	var o Offer
	suspect := w.Policy.suspectFrom()
	asked := limit
	for r := range candidates {
		if w.Reserve > 0 && r.deliveries >= w.Policy.DeliveryLimit-w.Reserve {
			continue
		}
		if r.deliveries >= suspect {
			whole := min(asked, w.suspects.deliveredWith(r.First))
			o.Throttled = true
			limit = min(limit, max(1, whole>>(r.deliveries-suspect+1)))
			if r.deliveries >= w.Policy.DeliveryLimit-1 {
				limit = min(limit, 1)
			}
		}
		if o.Count >= limit {
			break
		}
		r.Last = r.First + kafkaproto.Offset(min(r.Len(), limit-o.Count)-1)
		o.Ranges, o.Count = append(o.Ranges, r.Range), o.Count+r.Len()
	}
	slices.SortFunc(o.Ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	joined := o.Ranges[:0]
	for _, r := range o.Ranges {
		if n := len(joined); n > 0 && joined[n-1].Last+1 == r.First {
			joined[n-1].Last = r.Last
		} else {
			joined = append(joined, r)
		}
	}
	o.Ranges = joined
	return o
}

// dueCursor is a place in the runs of one chunk, ordered by due time and then by offset. A run of -1 precedes the
// first run with that due time.
type dueCursor struct {
	due        int64
	chunk, run int
}

// next moves to the following run. After the last one, due is Never.
func (c *dueCursor) next(runs []packedRun) {
	after := *c
	c.due = Never
	for i, p := range runs {
		if due := p.due(); due < c.due && (due > after.due || due == after.due && i > after.run) {
			c.due, c.run = due, i
		}
	}
}

// dueCursors implements heap.Interface.
type dueCursors []dueCursor

func (h dueCursors) Len() int      { return len(h) }
func (h dueCursors) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h dueCursors) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].chunk < h[j].chunk
}
func (h *dueCursors) Push(c any) { *h = append(*h, c.(dueCursor)) }
func (h *dueCursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// byDue is like dueBy, but yields the runs in the order of their due times.
func (l *runList) byDue(within Range, at int64) iter.Seq[run] {
	return func(yield func(run) bool) {
		var cursors dueCursors
		for i := l.search(within.First); i < len(l.chunks) && l.chunks[i].runs[0].first <= within.Last; i++ {
			if l.chunks[i].due <= at {
				cursors = append(cursors, dueCursor{l.chunks[i].due, i, -1})
			}
		}
		for heap.Init(&cursors); len(cursors) > 0 && cursors[0].due <= at; heap.Fix(&cursors, 0) {
			c := &cursors[0]
			runs := l.chunks[c.chunk].runs
			if c.run >= 0 {
				r := runs[c.run].unpack()
				if r.Range = r.clip(within); r.First <= r.Last && !yield(r) {
					return
				}
			}
			c.next(runs)
		}
	}
}

// WasDelivered reports whether any record of a range has been delivered before.
func (w *Window) WasDelivered(within Range) bool {
	for r := range w.runs.all(within) {
		if r.deliveries > 0 {
			return true
		}
	}
	return false
}
