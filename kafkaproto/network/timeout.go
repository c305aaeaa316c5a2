package network

import (
	"context"
	"net"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// lookupTimeout allows for several queries to a silent name server, each of which takes 5 s by default.
const lookupTimeout = 30 * time.Second

// WithTimeout returns a context that is cancelled after d, not counting the time in which it is used to look up names.
// Lookups have 30 s in total. The cause is a *net.DNSError if they exceed that, and otherwise context.DeadlineExceeded.
func WithTimeout(ctx context.Context, c clock.Clock, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, t := startTimeout(ctx, c, d)
	return ctx, t.stop
}

// timeout has two allowances, one for lookups and one for all else. One of them runs at a time.
type timeout struct {
	clock  clock.Clock
	cancel context.CancelCauseFunc

	mu              sync.Mutex
	timer           clock.Timer   // nil after stop
	running, paused time.Duration // what was left of each allowance at since
	since           time.Duration // monotonic
	ends            time.Time     // of the running allowance
	lookups         int           // in progress
	host            string        // of the last lookup
}

func startTimeout(ctx context.Context, c clock.Clock, d time.Duration) (context.Context, *timeout) {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &timeout{clock: c, cancel: cancel, running: d, paused: lookupTimeout, since: c.Steady()}
	t.ends = c.Now().Add(d)
	t.timer = c.AfterFunc(d, t.expire)

	// Package net calls these hooks, and those of enclosing contexts, for any lookup, also without HTTP.
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{DNSStart: t.lookupBegan, DNSDone: t.lookupEnded}), t
}

func (t *timeout) lookupBegan(lookup httptrace.DNSStartInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.host = lookup.Host
	t.lookups++
	if t.lookups == 1 {
		t.swapLocked()
	}
}

func (t *timeout) lookupEnded(httptrace.DNSDoneInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lookups--
	if t.lookups == 0 {
		t.swapLocked()
	}
}

func (t *timeout) swapLocked() {
	t.running, t.paused = t.paused, t.leftLocked()
	t.since = t.clock.Steady()
	t.ends = t.clock.Now().Add(t.running)
	if t.timer != nil {
		t.timer.Reset(t.running)
	}
}

func (t *timeout) leftLocked() time.Duration { return t.running - (t.clock.Steady() - t.since) }

func (t *timeout) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()

	cause := context.DeadlineExceeded
	if t.lookups > 0 {
		text := "no response from the name servers within " + lookupTimeout.String()
		cause = &net.DNSError{Name: t.host, Err: text, IsTimeout: true}
	}
	t.cancel(cause)
}

func (t *timeout) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	t.cancel(nil)
}

// dialContext shows a timeout to net.Dialer, which reads the deadline after the lookup and divides the time between the
// host's addresses. The deadline moves, so no other code may receive this context.
type dialContext struct {
	context.Context
	timeout *timeout
}

// Deadline implements context.Context. It must not move before the lookup: net.Dialer reads it twice, and if the second
// value is later, makes the first a fixed deadline that includes the lookup.
func (c dialContext) Deadline() (time.Time, bool) {
	c.timeout.mu.Lock()
	defer c.timeout.mu.Unlock()

	own := c.timeout.ends
	if outer, ok := c.Context.Deadline(); ok && outer.Before(own) {
		return outer, true
	}
	return own, true
}
