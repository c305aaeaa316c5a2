package memory

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Hold is the memory that one request has in a Pool, from its first allocation until its response is written. It is
// safe for concurrent use. A nil Hold counts nothing, so code that also runs outside a broker can use HoldFrom.
type Hold struct {
	pool *Pool

	// Guarded by pool.mu.
	bytes   int64 // counted by the holder
	charged int64 // taken from the pool
	ceiling int64 // see SetCeiling
	attempt *attempt
	ended   bool
	owner   Owner
	waited  time.Duration // for the client, since the hold was last empty
	evicted bool
}

// attempt is one call of the function that Run repeats.
type attempt struct {
	cancel context.CancelFunc
	wanted int64 // the size that the pool denied, or 0
	failed bool  // a Share had no room in time
}

// NewHold returns an empty hold. The caller must call Release.
func (p *Pool) NewHold() *Hold { return &Hold{pool: p} }

type holdKey struct{}

// WithHold returns a context whose work is charged to h.
func WithHold(ctx context.Context, h *Hold) context.Context {
	return context.WithValue(ctx, holdKey{}, h)
}

// HoldFrom returns the hold of a context, or nil.
func HoldFrom(ctx context.Context) *Hold {
	h, _ := ctx.Value(holdKey{}).(*Hold)
	return h
}

// Bytes returns the size of the hold.
func (h *Hold) Bytes() int {
	if h == nil {
		return 0
	}
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	return int(h.bytes)
}

// Wait adds n bytes that the caller is about to allocate. It returns ErrFull if the pool has no room in time.
func (h *Hold) Wait(ctx context.Context, n int) error {
	if h == nil {
		return nil
	}
	total := h.Bytes() + n
	err := h.pool.await(ctx, h, int64(total), clock.System.Now().Add(maxWait))
	if err == nil {
		h.Set(total)
	}
	return err
}

// Set changes the size to n bytes that are already allocated. It never waits, so it may overdraw the pool.
func (h *Hold) Set(n int) {
	if h == nil {
		return
	}
	p := h.pool
	p.mu.Lock()
	if h.ended {
		n = 0
	}
	if n == 0 {
		h.waited = 0
	}
	h.chargeLocked(-h.charged)
	h.bytes = int64(n)
	p.coverLocked(h, h.bytes)
	p.grantLocked()
	p.mu.Unlock()
	p.sweep()
}

func (h *Hold) chargeLocked(n int64) {
	if n != 0 {
		a := h.pool.ledger.Open(h.owner)
		a.Add(n)
		a.Close()
		h.pool.used += n
		h.charged += n
	}
}

// Grow adds n bytes that the caller is about to allocate, without waiting. If the pool has no room during Run, it
// cancels the attempt and returns ErrFull. Outside Run the work cannot be repeated, so Grow overdraws the pool.
func (h *Hold) Grow(n int) error {
	if h == nil {
		return nil
	}
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	total := h.bytes + int64(n)
	if h.ended {
		return ErrFull
	}
	if a := h.attempt; a != nil && (h.exceedsCeilingLocked(total) || !p.fitsLocked(h, total, len(p.line))) {
		a.wanted = max(a.wanted, total)
		a.cancel()
		return ErrFull
	}
	h.bytes = total
	p.coverLocked(h, total)
	return nil
}

// SetCeiling makes Run return ErrFull without waiting if its work needs more than n bytes. Zero removes the ceiling.
func (h *Hold) SetCeiling(n int) {
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	h.ceiling = int64(n)
}

func (h *Hold) exceedsCeilingLocked(total int64) bool { return h.ceiling > 0 && total > h.ceiling }

// Run calls work, which must be repeatable and must call Grow before it allocates. If Grow fails, Run discards the
// attempt, waits for twice the memory that it wanted, and calls work again. So no request waits while it holds a
// buffer that another one needs. Run returns ErrFull if the pool has no room in time. Calls must not be nested.
func (h *Hold) Run(ctx context.Context, work func(context.Context) error) error {
	if h == nil {
		return work(ctx)
	}
	base, patience := h.Bytes(), maxWait
	for {
		wanted, final, err := h.try(ctx, work)
		if wanted == 0 && !final {
			return err
		}
		h.Set(base)
		if final {
			return ErrFull
		}
		started := clock.System.Now()
		if err := h.pool.await(ctx, h, 2*wanted-int64(base), started.Add(patience)); err != nil {
			return err
		}
		patience -= clock.System.Now().Sub(started)
	}
}

func (h *Hold) try(ctx context.Context, work func(context.Context) error) (wanted int64, final bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &attempt{cancel: cancel}
	h.pool.mu.Lock()
	h.attempt = a
	h.pool.mu.Unlock()
	err = work(ctx)
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	h.attempt = nil
	return a.wanted, a.failed || h.exceedsCeilingLocked(a.wanted), err
}

// fail makes a Run in progress return ErrFull.
func (h *Hold) fail() {
	if h == nil {
		return
	}
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	if a := h.attempt; a != nil {
		a.failed = true
		a.cancel()
	}
}

// AwaitClient marks the hold as waiting for its client. The holder calls it again whenever the client makes progress,
// and with nil when it stops waiting. If the client stalls while the pool is full, the pool calls disconnect, which
// must not block and must lead to Release.
func (h *Hold) AwaitClient(disconnect func()) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	now := clock.System.Now()
	if e, ok := p.exposed[h]; ok {
		h.waited += now.Sub(e.since)
	}
	if disconnect == nil || h.ended {
		delete(p.exposed, h)
	} else {
		p.exposed[h] = exposure{now, disconnect}
	}
}

// Release returns the memory and ends the hold. Further calls do nothing.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	h.pool.mu.Lock()
	h.ended = true
	delete(h.pool.exposed, h)
	h.pool.mu.Unlock()
	h.Set(0)
}
