package memory

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// longWait bounds a wait whose failure costs the client more than a repeated read. It is below the request timeout of
// Kafka's clients.
const longWait = 25 * time.Second

// Share is one part of the budget: a semaphore that serves owners in the order of a Ledger, and the reservations of one
// owner in arrival order. A client holds at most OwnerLimit, and a larger reservation counts as that much.
type Share struct {
	overtake bool // a reservation that fits may pass earlier waiters

	mu       sync.Mutex
	capacity int64
	used     int64
	ledger   Ledger
	waiters  []*waiter
}

type waiter struct {
	Reservation
	granted chan struct{}
}

// Reservation is memory taken from a Share. The zero value holds nothing.
type Reservation struct {
	share   *Share
	account *Account
	bytes   int64
}

// NewSlots returns a Share that counts concurrent tasks instead of bytes. Each task reserves 1.
func NewSlots(n int) *Share { return &Share{capacity: int64(n)} }

// Reserve waits until n bytes are available and takes them. It is the only wait without a deadline, for background work.
func (s *Share) Reserve(n int) Reservation {
	r, _ := s.ReserveWithin(context.Background(), n, 0) // this wait never fails
	return r
}

// TryReserve takes n bytes for the broker's own work if that needs no waiting.
func (s *Share) TryReserve(n int) (Reservation, bool) {
	return s.TryReserveFor(context.Background(), n)
}

// TryReserveFor is TryReserve for the owner of a context.
func (s *Share) TryReserveFor(ctx context.Context, n int) (Reservation, bool) {
	owner := OwnerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.openLocked(owner, n)
	defer r.account.Close()
	if !s.takeLocked(r) {
		return Reservation{}, false
	}
	return r, true
}

// ReserveContext is like Reserve for the owner of a context, but returns the context's error if the context ends first.
// If the context has no deadline, it returns ErrFull after 25 seconds.
func (s *Share) ReserveContext(ctx context.Context, n int) (Reservation, error) {
	if _, ok := ctx.Deadline(); ok {
		return s.ReserveWithin(ctx, n, 0)
	}
	return s.ReserveWithin(ctx, n, longWait)
}

// ReserveWithin is like ReserveContext, but returns ErrFull after a wait of patience, unless that is 0.
func (s *Share) ReserveWithin(ctx context.Context, n int, patience time.Duration) (Reservation, error) {
	owner := OwnerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.openLocked(owner, n)
	defer r.account.Close()
	if s.takeLocked(r) {
		return r, nil
	}
	w := &waiter{r, make(chan struct{})}
	s.waiters = append(s.waiters, w)
	s.mu.Unlock()
	err := w.await(ctx, patience)
	s.mu.Lock()
	i := slices.Index(s.waiters, w)
	if i < 0 { // granted, maybe while the wait ended
		return w.Reservation, nil
	}
	s.waiters = slices.Delete(s.waiters, i, i+1)
	s.grantLocked()
	return Reservation{}, err
}

// await polls the context if it has patience, because a connection's context finds a disconnect only when it is asked.
func (w *waiter) await(ctx context.Context, patience time.Duration) error {
	tick, deadline := make(chan struct{}, 1), clock.System.Now().Add(patience)
	var timer clock.Timer
	if patience > 0 {
		timer = clock.System.AfterFunc(min(patience, sweepEvery), func() { tick <- struct{}{} })
		defer timer.Stop()
	}
	for {
		select {
		case <-w.granted:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if !clock.System.Now().Before(deadline) {
			return ErrFull
		}
		timer.Reset(sweepEvery)
	}
}

// ReserveFor is Reserve for the work of a request. It returns ErrFull if the request ends first, or if the share has no
// room in time. In the latter case the request's Hold.Run returns ErrFull too. A request without a Hold waits longer.
func (s *Share) ReserveFor(request context.Context, n int) (Reservation, error) {
	if t, ok := request.(*Turn); ok {
		return t.take(s, n)
	}
	hold, patience := HoldFrom(request), maxWait
	if hold == nil {
		patience = longWait
	}
	r, err := s.ReserveWithin(request, n, patience)
	if err == nil {
		return r, nil
	}
	if !errors.Is(request.Err(), context.Canceled) { // A canceled attempt may be repeated.
		hold.fail()
	}
	return r, ErrFull
}

// Used returns the number of reserved bytes.
func (s *Share) Used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// Release returns the memory to its share. Further calls do nothing.
func (r *Reservation) Release() { r.Shrink(0) }

// Shrink returns all but n bytes to the share.
func (r *Reservation) Shrink(n int64) {
	if n >= r.bytes {
		return
	}
	s := r.share
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used -= r.bytes - n
	r.account.Add(n - r.bytes)
	r.bytes = n
	s.grantLocked()
}

func (s *Share) resize(capacity int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.capacity = capacity
	s.grantLocked()
}

// openLocked returns a reservation that is not granted yet. The caller must close its account.
func (s *Share) openLocked(o Owner, n int) Reservation {
	r := Reservation{s, s.ledger.Open(o), int64(n)}
	if o != (Owner{}) {
		r.bytes = min(r.bytes, OwnerLimit(s.capacity))
	}
	return r
}

// takeLocked grants a new reservation if it fits and no waiter is before it.
func (s *Share) takeLocked(r Reservation) bool {
	if !s.allowsLocked(r) || !s.fitsLocked(r) {
		return false
	}
	if !s.overtake && slices.ContainsFunc(s.waiters, func(w *waiter) bool {
		return w.account == r.account || s.allowsLocked(w.Reservation) && w.account.Compare(r.account) < 0
	}) {
		return false
	}
	s.used += r.bytes
	r.account.Add(r.bytes)
	return true
}

func (s *Share) allowsLocked(r Reservation) bool {
	a := r.account
	return a.held == 0 || a.held+r.bytes <= OwnerLimit(s.capacity) || a.owner == Owner{}
}

func (s *Share) fitsLocked(r Reservation) bool { return s.used == 0 || s.used+r.bytes <= s.capacity }

func (s *Share) grantLocked() {
	for len(s.waiters) > 0 {
		i := s.nextLocked()
		if i < 0 || !s.fitsLocked(s.waiters[i].Reservation) {
			return
		}
		w := s.waiters[i]
		s.waiters = slices.Delete(s.waiters, i, i+1)
		s.used += w.bytes
		w.account.Add(w.bytes)
		close(w.granted)
	}
}

// nextLocked returns the index of the waiter whose turn it is, or -1. An owner at its limit delays no other owner.
func (s *Share) nextLocked() int {
	next := -1
	var atLimit []*Account // at most a few, because each holds or wants much
	for i, w := range s.waiters {
		switch {
		case next >= 0 && w.account.Compare(s.waiters[next].account) >= 0, slices.Contains(atLimit, w.account):
		case s.allowsLocked(w.Reservation) && (!s.overtake || s.fitsLocked(w.Reservation)):
			next = i
		case !s.overtake:
			atLimit = append(atLimit, w.account)
		}
	}
	return next
}
