package api

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file decides when a fetch stops waiting for records.

// waitLeft returns how much longer a fetch may wait. The time behind earlier requests counts, so that the waits of several
// consumers on one connection do not add up.
func (op *fetchOp) waitLeft() time.Duration {
	p := &op.r.place
	left := millis(op.r.Body.(*kmsg.FetchRequest).MaxWaitMillis)
	if p.postponed {
		left -= op.b.Clock.Steady() - p.waitingSince
	}
	if endBy := time.Duration(p.endBy.Load()); endBy != 0 {
		left = min(left, endBy-op.b.Clock.Steady())
	}
	return left
}

// limitReservation bounds how long a request that waits behind a Fetch holds a part of the memory budget. It takes the
// locks of fetches, so only the reader calls it.
func (r *Request) limitReservation() {
	if r.cost > unreservedCost {
		r.endFetchesWithin(millis(maxReservedWaitMs))
	}
}

// endFetchesWithin limits the waits of the fetches that came before a request, including those that have not started.
func (r *Request) endFetchesWithin(d time.Duration) {
	info := r.Info()
	now := r.broker.Clock.Steady()
	if !info.order.limitFetches(r, cmp.Or(now+d, 1)) {
		return
	}

	for _, op := range info.waiting() {
		op.shortenWait(now)
	}
}

// limitFetches sets place.endBy of the fetches before a request, and reports whether there are any.
func (o *requestOrder) limitFetches(before *Request, endBy time.Duration) (found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.lingers() {
		return false
	}

	for r := o.first; r != nil && r != before; r = r.place.next {
		old := time.Duration(r.place.endBy.Load())
		if r.Key == int16(kmsg.Fetch) && (old == 0 || endBy < old) {
			r.place.endBy.Store(int64(endBy))
			found = true
		}
	}
	return found
}

// shortenWait applies a new place.endBy to a parked fetch. One that has no timer yet reads it when it sets one.
func (op *fetchOp) shortenWait(now time.Duration) {
	op.mu.Lock()
	defer op.mu.Unlock()
	endBy := time.Duration(op.r.place.endBy.Load())
	if op.done || op.timer == nil || endBy == 0 || endBy >= op.deadline {
		return
	}

	op.deadline = endBy
	op.timer.Reset(max(endBy-now, 0))
}

// isOrphaned reports whether no response can reach the client.
func (r *Request) isOrphaned() bool {
	select {
	case <-r.Conn.Context().Done(): // Err would close a connection whose writes with acks=0 are still unread.
		return true
	default:
		return false
	}
}
