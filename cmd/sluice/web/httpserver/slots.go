package httpserver

import (
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// slotTimeout bounds the wait for a slot. It is Prometheus's default scrape timeout.
	slotTimeout = 10 * time.Second
	// slotPatience is how long a request may wait for its client while another request waits for its slot.
	slotPatience = 2 * time.Second
	slotInterval = 100 * time.Millisecond
	// waitersPerAddress bounds the requests of one address that wait for a slot.
	waitersPerAddress = 8
)

// Slots returns a handler that runs at most n requests of next at once. A free slot goes to the address that holds the
// fewest, and a client that is slow to read loses its slot and its connection to a request that waits.
func Slots(n int, next http.Handler) http.Handler { return &slots{size: n, next: next} }

type slots struct {
	size int
	next http.Handler

	mu               sync.Mutex
	holders, waiters []*ticket
}

// ticket is one request's claim to a slot.
type ticket struct {
	conn    *conn
	before  time.Duration // the connection's totalWait before the request
	granted chan struct{}
}

func (s *slots) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := connOf(r)
	t := &ticket{c, c.totalWait(), make(chan struct{})}
	defer s.leave(t)
	if !s.join(t) || !s.await(r, t) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "too many requests for this route are in progress: try again", http.StatusServiceUnavailable)
		return
	}
	s.next.ServeHTTP(w, r)
}

func (s *slots) join(t *ticket) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if countOf(s.waiters, t.conn.addr) >= waitersPerAddress {
		return false
	}
	s.waiters = append(s.waiters, t)
	s.grant()
	return true
}

func (s *slots) await(r *http.Request, t *ticket) bool {
	timeout := time.After(slotTimeout)
	for {
		select {
		case <-t.granted:
			return true
		case <-time.After(slotInterval):
			s.evict()
		case <-timeout:
			return false
		case <-r.Context().Done():
			return false
		}
	}
}

// evict closes the connection of the holder that has waited longest for its client, which ends its handler.
func (s *slots) evict() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var slowest *conn
	longest := slotPatience
	for _, t := range s.holders {
		if waited := t.conn.totalWait() - t.before; waited >= longest {
			slowest, longest = t.conn, waited
		}
	}
	if slowest != nil {
		_ = slowest.Close()
	}
}

func (s *slots) leave(t *ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	same := func(other *ticket) bool { return other == t }
	s.holders, s.waiters = slices.DeleteFunc(s.holders, same), slices.DeleteFunc(s.waiters, same)
	s.grant()
}

func (s *slots) grant() {
	for len(s.holders) < s.size && len(s.waiters) > 0 {
		t := slices.MinFunc(s.waiters, func(a, b *ticket) int { // the first of equals, which has waited longest
			return countOf(s.holders, a.conn.addr) - countOf(s.holders, b.conn.addr)
		})
		s.waiters = slices.DeleteFunc(s.waiters, func(other *ticket) bool { return other == t })
		s.holders = append(s.holders, t)
		close(t.granted)
	}
}

func countOf(tickets []*ticket, addr netip.Addr) (n int) {
	for _, t := range tickets {
		if t.conn.addr == addr {
			n++
		}
	}
	return n
}
