package api

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// catchUpWait bounds the wait for received metadata to be applied. A follower learns of a commit about one round trip after
// it has received the change, so this covers three times the longest supported distance.
const catchUpWait = 500 * time.Millisecond

// catchUp lets a client read at one broker what it has just changed at another. The active controller responds half a round
// trip before its followers learn of the commit, and franz-go pauses for up to 5 s if its new topic is unknown. So a request
// that reads metadata first waits for the changes that this broker has received. The change itself waits for no broker.
type catchUp struct {
	// overdue is the last received version that was not applied in time. Requests do not wait until it is.
	overdue atomic.Int64
}

// await blocks before the request is authorized. Produce, Fetch and heartbeats do not wait, so that no change delays them.
func (c *catchUp) await(r *Request) {
	b := r.broker
	needsMetadata := r.place.ordering == readsMetadata || r.Key == int16(kmsg.SASLHandshake)
	if b.Peers == nil || b.Scheduler != nil || !needsMetadata { // A simulation's reads must not block.
		return
	}
	received, applied := b.Controller.ReceivedVersion(), b.Controller.Image().Version()
	if received <= applied || applied < c.overdue.Load() {
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reached := newOutcome()
	b.spawn(func() { reached.set(b.Controller.AwaitVersion(ctx, received)) })
	if r.awaitOutcome(reached, b.Clock.Now().Add(catchUpWait), context.DeadlineExceeded) != nil {
		c.overdue.Store(received)
	}
}
