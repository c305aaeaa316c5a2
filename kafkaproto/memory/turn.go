package memory

import (
	"context"
	"slices"
	"sync"
)

// turnShares are the shares that reading a batch needs, in reservation order.
var turnShares = [...]*Share{Reads, SmallBatches, LargeBatches}

// Turn is the context for reading batches under a lock, which also guards the Turn. ReserveFor fails at once for it
// instead of waiting. The caller can then wait without the lock, and repeat its work: see Missed.
type Turn struct {
	context.Context

	asked, paid [len(turnShares)]int
	denied      bool
}

// Begin starts the work of a request.
func (t *Turn) Begin(request context.Context) { *t = Turn{Context: request, paid: t.paid} }

func (t *Turn) take(s *Share, n int) (Reservation, error) {
	i := slices.Index(turnShares[:], s)
	if t.asked[i] = max(t.asked[i], n); n <= t.paid[i] {
		return Reservation{}, nil
	}
	if r, ok := s.TryReserveFor(t, n); ok {
		return r, nil
	}
	t.denied = true
	return Reservation{}, ErrFull
}

// Missed returns nil unless a reservation has failed since the last call. Call its result without the lock: it waits like
// ReserveFor for all that the work has asked for, and calls retry. The memory stays reserved for the Turn during that call.
func (t *Turn) Missed(lock sync.Locker) func(retry func(error)) {
	if !t.denied {
		return nil
	}
	request, asked := t.Context, t.asked
	t.Begin(request)
	pay := func(i, n int) {
		lock.Lock()
		defer lock.Unlock()
		t.paid[i] += n
	}
	return func(retry func(error)) {
		var err error
		for i, n := range asked {
			if n == 0 {
				continue
			}
			var r Reservation
			if r, err = turnShares[i].ReserveFor(request, n); err != nil {
				break
			}
			defer r.Release()
			pay(i, n)
			defer pay(i, -n)
		}
		retry(err)
	}
}
