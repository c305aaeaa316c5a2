package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/segment"
)

// This file lets requests wait for records that are being loaded. A fetch stays parked. Lookups and ListOffsets wait on
// a goroutine of their own, never on a connection's reader.

// fetchLoads is the loads that a fetch waits for. The fetch's lock guards it.
type fetchLoads struct {
	pending bool                // in the current evaluation
	awaited map[*fetchPart]bool // a notification is outstanding
	backoff clock.Timer         // set by endWaitAfter
}

// backOff delays the response that reports a failed load, because clients repeat the fetch at once. The records of
// other partitions end the wait. The caller holds the op's lock.
func (op *fetchOp) backOff() {
	op.endWaitAfter(segment.UnavailableBackoff)
	op.loads.pending = true
}

// nearestLook is how soon a consumer fetches again if it waits for a follower, whose progress wakes no fetch.
const nearestLook = 100 * time.Millisecond

// endWaitAfter shortens the wait of a parked fetch, unless that has been done. The caller holds the op's lock.
func (op *fetchOp) endWaitAfter(d time.Duration) {
	if l := &op.loads; op.watch != nil && l.backoff == nil { // park evaluates once more
		l.backoff = op.b.Clock.AfterFunc(d, func() { op.evaluate(true) })
	}
}

// awaitLoad evaluates a parked fetch again when a partition's load has ended. The caller holds the op's lock.
func (op *fetchOp) awaitLoad(part *fetchPart, pending *segment.PendingError) {
	l := &op.loads
	if l.pending = true; op.watch == nil || l.awaited[part] { // park evaluates once more
		return
	}
	if l.awaited == nil {
		l.awaited = make(map[*fetchPart]bool)
	}
	l.awaited[part] = true
	pending.Notify(func() {
		op.b.spawn(func() {
			op.mu.Lock()
			delete(l.awaited, part)
			op.mu.Unlock()
			op.evaluate(false)
		})
	})
}

// loadWaits is the handlers that are suspended in awaitLoad.
type loadWaits struct {
	mu      sync.Mutex
	ended   bool
	waiting map[loadWait]struct{}
}

// loadWait receives the first outcome of a wait.
type loadWait chan error

func (w loadWait) finish(err error) {
	select {
	case w <- err:
	default:
	}
}

func (l *loadWaits) add(w loadWait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting == nil {
		l.waiting = make(map[loadWait]struct{})
	}
	if l.waiting[w] = struct{}{}; l.ended {
		w.finish(kerr.RequestTimedOut)
	}
}

func (l *loadWaits) remove(w loadWait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waiting, w)
}

// end fails all waits, later ones too, so that the broker can stop.
func (l *loadWaits) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = true
	for w := range l.waiting {
		w.finish(kerr.RequestTimedOut)
	}
}

// awaitLoad suspends the caller until a load has ended. It fails with REQUEST_TIMED_OUT if the deadline passes, the
// context ends or the broker stops first. The load continues in any case.
func (b *Broker) awaitLoad(ctx context.Context, pending *segment.PendingError, deadline time.Time) error {
	left := deadline.Sub(b.Clock.Now())
	if left <= 0 {
		return kerr.RequestTimedOut
	}
	w := make(loadWait, 1)
	giveUp := func() { w.finish(kerr.RequestTimedOut) }
	b.loads.add(w)
	defer b.loads.remove(w)
	defer b.Clock.AfterFunc(left, giveUp).Stop()
	defer context.AfterFunc(ctx, giveUp)()
	pending.Notify(func() { w.finish(nil) })
	return b.receive(w)
}

// whenLoaded repeats a read until it no longer reports a load, or awaitLoad fails.
func whenLoaded[T any](ctx context.Context, b *Broker, deadline time.Time, read func() (T, error)) (T, error) {
	for {
		result, err := read()
		pending := segment.AsPending(err)
		if pending == nil {
			return result, err
		}
		if err := b.awaitLoad(ctx, pending, deadline); err != nil {
			return result, err
		}
	}
}
