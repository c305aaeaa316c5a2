package api

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// The pause between two attempts doubles from the first to the last. It need not follow the round trip, because an
// attempt that reaches another broker takes one itself.
const (
	firstRetryPause = 5 * time.Millisecond
	lastRetryPause  = 50 * time.Millisecond
)

// contendedWait is how long a handler keeps its frame for retries while other frames wait for that memory. It covers the
// delays of ordinary operation, which take a few round trips.
const contendedWait = time.Second

// retries paces the attempts of a request that waits out a delay. A client that got the error instead might pause for seconds.
type retries struct {
	clock clock.Clock
	began time.Time
	until time.Time
	pause time.Duration // before the next attempt; the first retry has none
}

func (b *Broker) retriesFor(d time.Duration) *retries {
	now := b.Clock.Now()
	return &retries{clock: b.Clock, began: now, until: now.Add(d)}
}

// schedule calls again after a pause. It returns false instead if the time is over, or if the connection is stopping.
func (t *retries) schedule(r *Request, again func()) bool {
	pause := t.pause
	if t.clock.Now().Add(pause).Compare(t.until) >= 0 || r.broker.draining.Load() || r.Conn.Context().Err() != nil {
		return false
	}

	t.pause = min(max(2*pause, firstRetryPause), lastRetryPause)
	t.clock.AfterFunc(pause, again)
	return true
}

// wait is schedule for a handler on the connection's reader. It returns true after the pause.
func (t *retries) wait(r *Request) bool {
	if t.clock.Now().Sub(t.began) >= contendedWait && r.Conn.BudgetExhausted() {
		return false
	}

	paused := make(chan struct{})
	return t.schedule(r, func() { close(paused) }) && r.block(paused)
}

// outcome is the result of a call that a handler waits for. The first result counts.
type outcome struct {
	once sync.Once
	done chan struct{}
	err  error
}

func newOutcome() *outcome { return &outcome{done: make(chan struct{})} }

func (o *outcome) set(err error) {
	o.once.Do(func() {
		o.err = err
		close(o.done)
	})
}

// awaitOutcome blocks the connection's reader. It returns late if the deadline passes or the connection stops first.
func (r *Request) awaitOutcome(o *outcome, until time.Time, late error) error {
	c := r.broker.Clock
	defer c.AfterFunc(until.Sub(c.Now()), func() { o.set(late) }).Stop()
	if !r.block(o.done) {
		return late
	}
	return o.err
}

// block suspends the connection's reader until done is closed. Responses to earlier requests go out meanwhile. It returns
// false if the connection stops first.
func (r *Request) block(done <-chan struct{}) bool {
	if r.metering != nil {
		began := r.broker.Clock.Steady()
		defer func() { r.Info().blocked += r.broker.Clock.Steady() - began }()
	}
	if r.broker.Scheduler == nil {
		return r.Await(done)
	}

	r.broker.Scheduler.Wait(func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
	return true
}
