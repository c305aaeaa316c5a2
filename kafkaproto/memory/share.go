package memory

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// Share is one part of the budget: a semaphore of bytes that serves waiters in arrival order.
type Share struct {
	overtake bool // a reservation that fits may pass earlier waiters

	mu       sync.Mutex
	capacity int64
	used     int64
	waiters  []*waiter
}

type waiter struct {
	bytes   int64
	granted chan struct{}
}

// Reservation is memory taken from a Share. The zero value holds nothing.
type Reservation struct {
	share *Share
	bytes int64
}

// Reserve waits until n bytes are available and takes them.
func (s *Share) Reserve(n int) Reservation {
	r, _ := s.ReserveContext(context.Background(), n) // this context never ends
	return r
}

// TryReserve takes n bytes if that needs no waiting.
func (s *Share) TryReserve(n int) (Reservation, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.takeLocked(int64(n), len(s.waiters)) {
		return Reservation{}, false
	}
	return Reservation{s, int64(n)}, true
}

// ReserveContext is like Reserve, but returns the context's error if the context ends first.
func (s *Share) ReserveContext(ctx context.Context, n int) (Reservation, error) {
	r := Reservation{s, int64(n)}
	s.mu.Lock()
	if s.takeLocked(r.bytes, len(s.waiters)) {
		s.mu.Unlock()
		return r, nil
	}
	w := &waiter{bytes: r.bytes, granted: make(chan struct{})}
	s.waiters = append(s.waiters, w)
	s.mu.Unlock()

	select {
	case <-w.granted:
		return r, nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.waiters, w)
	if i < 0 { // granted while the context ended
		return r, nil
	}
	s.waiters = slices.Delete(s.waiters, i, i+1)
	s.grantLocked()
	return Reservation{}, ctx.Err()
}

// ReserveFor is Reserve for the work of a request. It returns ErrFull if the request ends first, or if the share has no
// room in time. In the latter case the request's Hold.Run returns ErrFull too.
func (s *Share) ReserveFor(request context.Context, n int) (Reservation, error) {
	if r, ok := s.TryReserve(n); ok {
		return r, nil
	}
	ctx, cancel := context.WithTimeout(request, maxWait)
	defer cancel()
	r, err := s.ReserveContext(ctx, n)
	if err == nil {
		return r, nil
	}
	if !errors.Is(request.Err(), context.Canceled) { // A canceled attempt may be repeated.
		HoldFrom(request).fail()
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
	r.bytes = n
	s.grantLocked()
}

func (s *Share) resize(capacity int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.capacity = capacity
	s.grantLocked()
}

// takeLocked takes n bytes, if it can, for a caller that has the given number of earlier waiters.
func (s *Share) takeLocked(n int64, earlier int) bool {
	if earlier > 0 && !s.overtake || s.used > 0 && s.used+n > s.capacity {
		return false
	}
	s.used += n
	return true
}

func (s *Share) grantLocked() {
	waiting := s.waiters[:0]
	for _, w := range s.waiters {
		if s.takeLocked(w.bytes, len(waiting)) {
			close(w.granted)
		} else {
			waiting = append(waiting, w)
		}
	}
	clear(s.waiters[len(waiting):])
	s.waiters = waiting
}
