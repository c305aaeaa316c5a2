package api

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// The pause between two attempts doubles from the first to the last. It need not follow the round trip, because an
// attempt that reaches another broker takes one itself.
const (
	firstRetryPause = 5 * time.Millisecond
	lastRetryPause  = 50 * time.Millisecond
)

// ordinaryWait is how long any request may keep its frame while it waits, plus a few round trips. It covers a healthy
// coordinator's commit, so that a broker that is merely busy slows its clients instead of rejecting them.
const ordinaryWait = 100 * time.Millisecond

// shortenedWait replaces ordinaryWait just after a request has waited that long in vain and given up its frame. In a full
// budget frames may arrive one at a time, so their waits would add up for the producer behind them.
const shortenedWait = ordinaryWait / 10

// frameGrace chooses between ordinaryWait and shortenedWait. Its times are those of Clock.Steady.
type frameGrace struct {
	shortenedUntil atomic.Int64
}

func (g *frameGrace) at(now time.Duration) time.Duration {
	if int64(now) < g.shortenedUntil.Load() {
		return shortenedWait
	}
	return ordinaryWait
}

// expired notes that a request has given up. A shortened wait does not count, because a healthy commit may outlast it.
func (g *frameGrace) expired(grace, now time.Duration) {
	if grace == ordinaryWait {
		g.shortenedUntil.Store(int64(now + ordinaryWait))
	}
}

// retries paces the attempts of a request that waits out a delay. A client that got the error instead might pause for seconds.
type retries struct {
	clock clock.Clock
	until time.Time
	pause time.Duration // before the next attempt; the first retry has none
}

func (b *Broker) retriesFor(d time.Duration) *retries {
	return &retries{clock: b.Clock, until: b.Clock.Now().Add(d)}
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

// wait is schedule for a handler on the connection's reader. It returns true after the pause, and false at once if
// waiting requests have used up their memory.
func (t *retries) wait(r *Request) bool {
	if t.pause > 0 && !r.ParkFrame() {
		return false
	}

	paused := make(chan struct{})
	return t.schedule(r, func() { close(paused) }) && r.block(paused)
}

// whenFrameIsNeeded calls giveUp if a wait outlasts its frameGrace, the request's frame cannot be parked, and other frames
// wait for memory. The caller calls stop after its wait; giveUp may still run then.
func (r *Request) whenFrameIsNeeded(giveUp func()) (stop func()) {
	b := r.broker
	if b.Scheduler != nil || r.Request == nil { // A simulation has no budget, and a mirror's change no frame.
		return func() {}
	}

	grace := b.frameGrace.at(b.Clock.Steady())
	var stopped atomic.Bool
	var check func()
	check = func() {
		switch {
		case stopped.Load() || r.ParkFrame():
		case r.Conn.BudgetExhausted():
			b.frameGrace.expired(grace, b.Clock.Steady())
			giveUp()
		default:
			b.Clock.AfterFunc(lastRetryPause, check)
		}
	}

	first := b.Clock.AfterFunc(b.atDistance(grace), check)
	return func() {
		stopped.Store(true)
		first.Stop()
	}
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

// awaitOutcome blocks the connection's reader. It returns late if the deadline passes, the connection stops or the
// request must give up its frame first.
func (r *Request) awaitOutcome(o *outcome, until time.Time, late error) error {
	c := r.broker.Clock
	defer c.AfterFunc(until.Sub(c.Now()), func() { o.set(late) }).Stop()
	stop := r.whenFrameIsNeeded(func() { o.set(late) })
	defer stop()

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
		defer func() { r.blocked += r.broker.Clock.Steady() - began }()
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
