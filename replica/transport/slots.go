package transport

import (
	"context"
	"time"
)

// slotRoundTrips is how long a request waits for a slot. Distance keeps each slot for at least a round trip, so at any
// distance 16 times as many requests as slots can be served. Behind slow handlers, the peer still rejects the request.
const slotRoundTrips = 16

// slots counts the requests in progress on a connection, so that the sender waits where the peer would reject.
type slots chan struct{}

func newSlots(r role) slots {
	switch r {
	case roleControl:
		return make(slots, callsMax)
	case roleBulk:
		return make(slots, streamsMax)
	default:
		return nil
	}
}

// awaitSlot gives a request a slot, unless none becomes free in time. It fails only if ctx ends first.
func (l *link) awaitSlot(ctx context.Context, r *request) error {
	select {
	case l.slots <- struct{}{}:
		r.slots = l.slots
		return nil
	default:
	}

	patience := slotRoundTrips * time.Duration(l.p.traffic.roundTrip.Load())
	expired := make(chan struct{})
	defer l.p.t.opt.Clock.AfterFunc(patience, func() { close(expired) }).Stop()
	select {
	case l.slots <- struct{}{}:
		r.slots = l.slots
	case <-expired:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// freeSlot is called once, when a request leaves its link.
func (r *request) freeSlot() {
	if r.slots != nil {
		<-r.slots
	}
}
