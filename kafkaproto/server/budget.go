package server

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// smallFrameShare is the inverse of the part by which small frames may exceed the budget.
const smallFrameShare = 32

// budget bounds the bytes of all frame buffers. It serves owners in the order of a memory.Ledger, and one owner holds at
// most memory.OwnerLimit. Two exceptions keep the line moving:
//
//   - a small frame of a connection that has nothing else under way always passes;
//   - one frame at a time may overdraw, and then does not count. Frames grow while they are read, so
//     without it two half-read frames could each wait for the bytes the other holds. The one that
//     overdraws can always be read to its end, is answered, and passes the right on.
type budget struct {
	limit int64

	mu struct {
		sync.Mutex
		used      int64
		parked    int64 // the part of used that ParkFrame has granted
		ledger    memory.Ledger
		overdrawn *lease
		line      []*claim
	}
}

// lease is what one frame holds of the budget. budget.mu guards it.
type lease struct {
	account *memory.Account // of the frame's connection
	held    int64
	small   bool          // the whole frame has at most smallFrame, or its connection is one-way
	yield   time.Duration // for how long later frames of its owner may pass it
	due     time.Time     // its place among those frames; zero until it has joined the line
	parked  bool
	ended   bool
}

// claim is a frame in the line.
type claim struct {
	l       *lease
	n       int64
	granted chan struct{}
}

func (b *budget) open(o memory.Owner) *memory.Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.ledger.Open(o)
}

func (b *budget) close(a *memory.Account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.Close()
}

// grow adds n bytes to l. It waits for room unless always is set; false when quit closed first, or after patience.
// wait is called once before the first wait.
func (b *budget) grow(l *lease, n int64, always bool, quit <-chan struct{}, patience time.Duration, wait func()) bool {
	b.mu.Lock()
	if always || b.mu.overdrawn == l || len(b.mu.line) == 0 && b.fitsLocked(l, n) {
		b.addLocked(l, n)
		b.mu.Unlock()
		return true
	}
	if l.due.IsZero() {
		l.due = time.Now().Add(l.yield)
	}
	c := &claim{l: l, n: n, granted: make(chan struct{})}
	b.mu.line = append(b.mu.line, c)
	b.advanceLocked()
	b.mu.Unlock()

	wait()
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case <-c.granted:
		return true
	case <-quit:
	case <-timeout.C:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.mu.line, c)
	if i >= 0 {
		b.mu.line = slices.Delete(b.mu.line, i, i+1)
		b.advanceLocked()
	}
	return i < 0 // granted meanwhile; the caller's end gives it back
}

func (b *budget) addLocked(l *lease, n int64) {
	if n != 0 {
		b.mu.used += n
		l.held += n
		l.account.Add(n)
	}
}

// fitsLocked reports whether l may have n bytes more, and takes the right to overdraw if that is
// what it needs and it is free.
func (b *budget) fitsLocked(l *lease, n int64) bool {
	used, own := b.mu.used, l.account.Held()
	if over := b.mu.overdrawn; over != nil {
		if used -= over.held; over.account == l.account {
			own -= over.held
		}
	}
	limit := b.limit
	if l.small { // Large frames that wait for admission all end late, and free nothing meanwhile.
		limit += limit / smallFrameShare
	}
	if used+n <= limit && own+n <= memory.OwnerLimit(limit) {
		return true
	}
	if b.mu.overdrawn == nil {
		b.mu.overdrawn = l
	}
	return b.mu.overdrawn == l
}

// shrink gives n of l's bytes back.
func (b *budget) shrink(l *lease, n int64) {
	b.mu.Lock()
	b.addLocked(l, -n)
	b.advanceLocked()
	b.mu.Unlock()
}

// end gives all of l back, for good; more calls do nothing.
func (b *budget) end(l *lease) {
	b.mu.Lock()
	if !l.ended {
		l.ended = true
		if l.parked {
			b.mu.parked -= l.held
		}
		b.addLocked(l, -l.held)
		if b.mu.overdrawn == l {
			b.mu.overdrawn = nil
		}
		b.advanceLocked()
	}
	b.mu.Unlock()
}

// advanceLocked grants what fits now, in the order of the ledger.
func (b *budget) advanceLocked() {
	for len(b.mu.line) > 0 {
		c := slices.MinFunc(b.mu.line, (*claim).compare) // the first of equals
		if !b.fitsLocked(c.l, c.n) {
			return
		}
		b.addLocked(c.l, c.n)
		b.mu.line = slices.DeleteFunc(b.mu.line, func(other *claim) bool { return other == c })
		close(c.granted)
	}
}

func (c *claim) compare(other *claim) int {
	return cmp.Or(c.l.account.Compare(other.l.account), c.l.due.Compare(other.l.due))
}

// displaces reports whether the slow sender of l must give way to another owner: to one that holds less, or, if it has
// stalled, to one that the end of l can help. An owner at its own limit gains only the right to overdraw.
func (b *budget) displaces(l *lease, stalled bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.mu.line, func(c *claim) bool {
		held := c.l.account.Held()
		helps := b.mu.overdrawn == l || held+c.n <= memory.OwnerLimit(b.limit)
		return c.l.account != l.account && (held < l.account.Held() || stalled && helps)
	})
}

// BudgetExhausted reports whether a frame of any connection is waiting for Options.InflightBytes. A handler that keeps
// its frame while it waits should then give up, unless the frame is parked.
func (c *Conn) BudgetExhausted() bool {
	b := &c.srv.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.line) > 0
}

// Backlogged reports whether the frame belongs to a run of large ones, and has waited for Options.InflightBytes. The time
// since the connection's last request is then no pause of its client. A handler calls it from Serve.
func (r *Request) Backlogged() bool { return r.lease.yield > maxYield/2 && !r.lease.due.IsZero() }

// ParkFrame reports whether a handler may keep the request's frame through a long wait. Such frames share a quarter of
// Options.InflightBytes, until Recycle or the response. Any goroutine may call it, and more than once.
func (r *Request) ParkFrame() bool { return r.Conn.srv.budget.park(&r.lease) }

// park rejects the frame that overdraws, because half-read frames may need that right to finish.
func (b *budget) park(l *lease) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.parked || l.ended {
		return true
	}
	if b.mu.overdrawn == l || b.mu.parked+l.held > b.limit/4 {
		return false
	}

	l.parked = true
	b.mu.parked += l.held
	return true
}

// inUse is the number of bytes held now.
func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used
}
