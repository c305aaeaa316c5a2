package window

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Cause is the reason for a dead letter. Expired and Malformed are persisted.
type Cause int8

// The causes of dead letters.
const (
	Exhausted Cause = iota // reached the delivery limit
	Rejected               // by a consumer
	Expired                // reached a retention limit while it waited for its delay
	Malformed              // has a delay header that cannot be parsed
)

// Dead is records that await their dead letters.
type Dead struct {
	Range
	Deliveries int16
	Cause      Cause
	Reason     string // Ack.Reason; it is not persisted
}

// deadList is the records that await their dead letters.
type deadList struct {
	queue  []Dead
	parked []Dead // one record each
}

// add queues a run whose status is rejected or exhausted.
func (l *deadList) add(r run) {
	d := Dead{Range: r.Range, Deliveries: r.deliveries, Cause: Exhausted}
	if r.status == rejected {
		d.Cause = Rejected
	} else if r.value == int64(Expired) || r.value == int64(Malformed) {
		d.Cause = Cause(r.value)
	}
	l.queue = append(l.queue, d)
}

// pop removes a prefix of the first entry.
func (l *deadList) pop(d Dead) {
	if l.queue[0].First = d.Last + 1; l.queue[0].Len() == 0 {
		l.queue = l.queue[1:]
	}
}

// maxReasonBytes bounds the reasons of a window whose dead letters cannot be written.
const maxReasonBytes = 1 << 20

// explain attaches the reason of an acknowledgement for one record, if that has just queued a dead letter.
func (w *Window) explain(a Ack, queuedBefore int) {
	if len(w.dead.queue) > queuedBefore && a.Len() == 1 && w.reasonBytes+len(a.Reason) <= maxReasonBytes {
		w.dead.queue[queuedBefore].Reason = a.Reason
		w.reasonBytes += len(a.Reason)
	}
}

// Dead returns the first records that await their dead letters, at most limit of them.
func (w *Window) Dead(limit int) []Dead {
	var out []Dead
	for _, d := range w.dead.queue {
		if limit == 0 {
			break
		}
		d.Last = min(d.Last, d.First+kafkaproto.Offset(limit-1))
		out, limit = append(out, d), limit-d.Len()
	}
	return out
}

// Archive finishes the first n records that Dead returned.
func (w *Window) Archive(n int) {
	for _, d := range w.Dead(n) {
		w.runs.update(d.Range, func(r run) run { return run{Range: r.Range, status: finished} })
		w.unsaved.touch(d.Range)
		w.reasonBytes -= len(d.Reason)
		w.dead.pop(d)
	}
}

// Park hides the first record from Dead until Unpark. The record stays unfinished.
func (w *Window) Park() {
	for _, d := range w.Dead(1) {
		w.dead.parked = append(w.dead.parked, d)
		w.dead.pop(d)
	}
}

// Unpark queues the parked records again, after all others.
func (w *Window) Unpark() { w.dead = deadList{queue: append(w.dead.queue, w.dead.parked...)} }

// DeadBelow reports whether Dead would return a record below an offset.
func (w *Window) DeadBelow(off kafkaproto.Offset) bool {
	return slices.ContainsFunc(w.dead.queue, func(d Dead) bool { return d.First < off })
}

// PreferDeadBelow makes Dead return the records below an offset first, and returns their number.
func (w *Window) PreferDeadBelow(off kafkaproto.Offset) (n int) {
	var below, rest []Dead
	for _, d := range w.dead.queue {
		if d.First < off {
			first := d
			first.Last = min(d.Last, off-1)
			below = append(below, first)
			n += first.Len()
			d.First = first.Last + 1
		}
		if d.Len() > 0 {
			rest = append(rest, d)
		}
	}

	w.dead.queue = append(below, rest...)
	return n
}

// AdmitMalformed is like Admit for a record that gets a dead letter instead of a delivery.
func (w *Window) AdmitMalformed(off kafkaproto.Offset) {
	if off < w.scanned {
		return
	}
	w.Admit(Range{off, off}, 0)
	w.runs.update(Range{off, off}, func(r run) run {
		if r.status != available {
			return r
		}
		return w.bury(r, Malformed)
	})
}

// Evict queues dead letters for the records below an offset that are not due yet, and returns their number.
func (w *Window) Evict(below kafkaproto.Offset, wall int64) (n int64) {
	w.runs.update(Range{0, min(below, w.scanned) - 1}, func(r run) run {
		if r.status != available && r.status != blocked || r.value <= wall {
			return r
		}
		if n += int64(r.Len()); r.status == available {
			w.keys.settle(r.Range)
		}
		return w.bury(r, Expired)
	})
	return n
}

func (w *Window) bury(r run, cause Cause) run {
	r.status, r.value = exhausted, int64(cause)
	w.unsaved.touch(r.Range)
	w.dead.add(r)
	return r
}
