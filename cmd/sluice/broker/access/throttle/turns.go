package throttle

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// A client may run one request at a time for each of these amounts of its quotas, and at least one.
const (
	bytesPerTurn   = 1 << 20 // per second
	percentPerTurn = 25
)

// turns bounds the parallel requests of a client. They are charged only when they end, so without a bound all of them
// would pass while the client has no debt.
type turns struct {
	taken chan struct{}
	users int // the requests that hold or await a turn
}

type turnsKey struct {
	client quota.Entity
	width  int
}

// Await is for clients that have no connection to mute. It waits for a turn, and then until the client has no debt of
// the given kinds. Unless ctx ends first, the caller must charge its work and then call done.
func (a *Account) Await(ctx context.Context, kinds ...quota.Kind) (done func(), err error) {
	if !slices.ContainsFunc(kinds, a.Has) {
		return func() {}, nil
	}
	t, leave := a.meter.join(turnsKey{a.client, a.width(kinds)})
	select {
	case t.taken <- struct{}{}:
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
	done = func() {
		<-t.taken
		leave()
	}
	if err := a.AwaitRepayment(ctx, kinds...); err != nil {
		done()
		return nil, err
	}
	return done, nil
}

// AwaitRepayment waits until the client has no debt of the given kinds. It looks again after each window, because other
// requests add to the debt and an operator can change the quota.
func (a *Account) AwaitRepayment(ctx context.Context, kinds ...quota.Kind) error {
	for ctx.Err() == nil {
		kind, delay := quota.RequestTime, time.Duration(0)
		for _, k := range kinds {
			if d := a.Delay(k); d > delay {
				kind, delay = k, d
			}
		}
		if delay == 0 {
			return nil
		}
		delay = min(delay, a.meter.o.Windows.Size)
		a.Throttled(kind, delay)
		_ = task.Sleep(ctx, a.meter.o.Clock, delay) // the loop checks ctx
		*a, _ = a.meter.Account(a.client)
	}
	return ctx.Err()
}

func (a *Account) width(kinds []quota.Kind) int {
	width := float64(math.MaxInt32)
	for _, kind := range kinds {
		switch {
		case !a.Has(kind):
		case kind == quota.RequestTime:
			width = min(width, a.rules[kind].Limits[kind]/percentPerTurn)
		default:
			width = min(width, a.rules[kind].Limits[kind]/bytesPerTurn)
		}
	}
	return max(int(width), 1)
}

func (m *Meter) join(k turnsKey) (t *turns, leave func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t = m.turns[k]; t == nil {
		t = &turns{taken: make(chan struct{}, k.width)}
		m.turns[k] = t
	}
	t.users++
	return t, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if t.users--; t.users == 0 {
			delete(m.turns, k)
		}
	}
}
