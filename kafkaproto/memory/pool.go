package memory

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	// maxWait is how long a request waits for a Pool before it is rejected.
	maxWait = 5 * time.Second
	// maxStall is how long a client may make no progress while it holds a part of a full Pool.
	maxStall   = 2 * time.Second
	sweepEvery = maxStall / 10
	// smallHold is the size up to which a hold that fits may pass waiters.
	smallHold = 2 << 20
)

// ErrFull rejects a request that found no room in its Pool.
var ErrFull = errors.New("the broker's memory budget is in use by other requests; try again, or raise sluice.memory.limit.bytes")

// Pool is a part of the budget whose holders wait for clients. When it is full, it disconnects the clients that have
// stalled, and rejects the requests that still find no room.
type Pool struct {
	mu       sync.Mutex
	capacity int64
	used     int64
	ledger   Ledger
	line     []*claim
	exposed  map[*Hold]exposure
	swept    time.Time
}

// claim is a hold that waits until it may cover total bytes.
type claim struct {
	hold    *Hold
	account *Account
	total   int64
	since   time.Time
	granted chan struct{}
}

// exposure is the state of a hold that waits for its client.
type exposure struct {
	since      time.Time
	disconnect func()
}

func newPool(capacity int64) *Pool {
	return &Pool{capacity: capacity, exposed: make(map[*Hold]exposure)}
}

// Full reports whether the pool has no room. Callers then avoid optional copies.
func (p *Pool) Full() bool { return p.exceeds(1) }

func (p *Pool) exceeds(times int64) bool {
	p.sweep()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used >= times*p.capacity
}

// Used returns the number of charged bytes.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

func (p *Pool) resize(capacity int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.capacity = capacity
	p.grantLocked()
}

// chargeLocked returns the charge for a hold of total bytes. Two holds at the cap do not fit together, and one leaves
// room for small holds.
func (p *Pool) chargeLocked(total int64) int64 { return min(total, OwnerLimit(p.capacity)) }

func (p *Pool) fitsLocked(h *Hold, total int64, earlier int) bool {
	more := p.chargeLocked(total) - h.charged
	return more <= 0 || p.used+more <= p.capacity && (earlier == 0 || total <= smallHold)
}

// coverLocked raises the charge of a hold so that it covers total bytes.
func (p *Pool) coverLocked(h *Hold, total int64) {
	h.chargeLocked(max(p.chargeLocked(total)-h.charged, 0))
}

func (p *Pool) grantLocked() {
	slices.SortStableFunc(p.line, func(a, b *claim) int { return a.account.Compare(b.account) })
	waiting := p.line[:0]
	for _, c := range p.line {
		if p.fitsLocked(c.hold, c.total, len(waiting)) {
			p.coverLocked(c.hold, c.total)
			c.account.Close()
			close(c.granted)
		} else {
			waiting = append(waiting, c)
		}
	}
	clear(p.line[len(waiting):])
	p.line = waiting
}

// await waits until a hold covers total bytes, or returns ErrFull at the deadline.
func (p *Pool) await(ctx context.Context, h *Hold, total int64, deadline time.Time) error {
	p.mu.Lock()
	c := &claim{h, p.ledger.Open(h.owner), total, clock.System.Now(), make(chan struct{})}
	p.line = append(p.line, c)
	p.grantLocked()
	p.mu.Unlock()

	tick := make(chan struct{}, 1)
	timer := clock.System.AfterFunc(0, func() { tick <- struct{}{} })
	defer timer.Stop()
	for ctx.Err() == nil && clock.System.Now().Before(deadline) {
		select {
		case <-c.granted:
			return nil
		case <-tick:
			p.sweep()
			timer.Reset(sweepEvery)
		case <-ctx.Done():
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.line, c)
	if i < 0 { // granted while the wait ended
		return nil
	}
	p.line = slices.Delete(p.line, i, i+1)
	c.account.Close()
	p.grantLocked()
	return ErrFull
}

// sweep disconnects the stalled and evicted clients if the pool lacks room.
func (p *Pool) sweep() {
	var stalled []func()
	p.mu.Lock()
	if p.used >= p.capacity || len(p.line) > 0 {
		if now := clock.System.Now(); now.Sub(p.swept).Abs() >= sweepEvery {
			p.swept = now
			var freed int64
			for h, e := range p.exposed {
				if h.charged > 0 && now.Sub(e.since) >= maxStall {
					stalled = append(stalled, e.disconnect)
					freed += h.charged
					h.waited += now.Sub(e.since)
					delete(p.exposed, h)
				}
			}
			stalled = append(stalled, p.evictLocked(now, freed)...)
		}
	}
	p.mu.Unlock()
	for _, disconnect := range stalled {
		disconnect()
	}
}
