package view

import (
	"cmp"
	"context"
	"errors"
	"math"
	"runtime"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
)

// The work of one turn. Bytes are counted after decompression.
const (
	budgetBytes = 8 << 20
	budgetTime  = 20 * time.Millisecond
	// freeBytes are looked through without a place among the scans: what readers at the tail need.
	freeBytes = 256 << 10
	// shareBytes are granted to each partition of a request even after the turn, so that a long scan of one
	// partition does not starve the others. All shares together overrun the turn by at most overrunBytes and
	// overrunTime.
	shareBytes   = 64 << 10
	overrunBytes = 24 << 20
	overrunTime  = 80 * time.Millisecond
	// slowLoad is the wait for one download after which the store, and not the length of the scan, is the obstacle.
	slowLoad = time.Second
)

// errBudget ends a scan that the next call goes on with.
var errBudget = errors.New("the scan budget is exhausted")

// Budget bounds how much of the sources is looked through in one go. Scans of more than a little take
// turns, so that no number of readers of cold views takes the machine from everybody else.
type Budget struct {
	// Request, if set, owns the memory for reading and decompression, and ends the waits for it.
	Request context.Context

	set   *Set
	until time.Time // of the turn
	free  int
	left  int
	share int  // left to the current partition
	used  bool // until then nothing is denied, so that every request makes progress
	holds bool

	crowded bool
	local   bool // a scan ends at records that are only in object storage
	// awaitsSchema is set once a scan has stopped at an unknown schema.
	awaitsSchema bool
	stalled      bool
	// late is closed when a patient scan must end; nil: there is one turn, and nothing is waited for.
	late chan struct{}
	stop func() bool
}

// Budget is for callers that cannot wait. Done must follow.
func (s *Set) Budget() *Budget {
	return &Budget{set: s, until: s.o.Clock.Now().Add(budgetTime), left: budgetBytes, free: freeBytes}
}

// LocalBudget is Budget for a caller that must start no download, such as a scrape of metrics.
func (s *Set) LocalBudget() *Budget {
	b := s.Budget()
	b.local = true
	return b
}

// Patient is a budget for callers that wait for an answer: all that can be looked through in d, with a
// pause for others after each turn. Done must follow.
func (s *Set) Patient(d time.Duration) *Budget {
	b := &Budget{set: s, until: s.o.Clock.Now().Add(budgetTime), left: math.MaxInt, free: freeBytes, late: make(chan struct{})}
	late := b.late
	b.stop = s.o.Clock.AfterFunc(d, func() { close(late) }).Stop
	return b
}

// Done gives back what the budget holds.
func (b *Budget) Done() {
	b.leave()
	if b.stop != nil {
		b.stop()
	}
}

// Crowded tells that the budget ended since others had all places.
func (b *Budget) Crowded() bool { return b.crowded }

// AwaitsSchema reports that a scan stopped at an unknown schema. Repeating it at once would stop there again.
func (b *Budget) AwaitsSchema() bool { return b.awaitsSchema }

// Stalled reports that a patient budget has ended during a slow download from object storage.
func (b *Budget) Stalled() bool { return b.stalled }

func (b *Budget) leave() {
	if b.holds {
		<-b.set.scans
		b.holds = false
	}
}

func (b *Budget) request() context.Context { return cmp.Or(b.Request, context.Background()) }

// endIfFull turns a failed wait for memory into errBudget. It spends the budget, so that other partitions do not wait too.
func (b *Budget) endIfFull(err error) error {
	if !errors.Is(err, memory.ErrFull) {
		return err
	}
	b.crowded, b.used, b.left = true, true, -overrunBytes
	return errBudget
}

// nextPartition grants a partition its share.
func (b *Budget) nextPartition() { b.share = b.set.share }

// spend records work on n bytes.
func (b *Budget) spend(n int) {
	b.left, b.free, b.share, b.used = b.left-n, b.free-n, b.share-n, true
}

// lasts reports whether another batch may be scanned without waiting.
func (b *Budget) lasts() bool {
	over := b.set.o.Clock.Now().Sub(b.until)
	switch {
	case !b.used, b.share > 0 && b.left > -overrunBytes && over < overrunTime:
		return true
	case b.left <= 0 || over >= 0:
		return false
	case b.free > 0 || b.holds:
		return true
	}
	select {
	case b.set.scans <- struct{}{}:
		b.holds = true
	default:
		b.crowded = true
	}
	return b.holds
}

// await returns errBudget unless another batch may be scanned. A patient budget waits for its next turn, so the
// caller must hold no memory reservation.
func (b *Budget) await() error {
	if b.lasts() {
		return nil
	}
	if b.late == nil {
		return errBudget
	}
	b.leave()
	select {
	case <-b.late: // first, because select chooses at random among ready cases
		return errBudget
	default:
	}
	select {
	case b.set.scans <- struct{}{}:
		b.holds, b.until = true, b.set.o.Clock.Now().Add(budgetTime)
		return nil
	case <-b.late:
		return errBudget
	}
}

// awaitLoad returns errBudget, joined with pending, unless a patient budget lasts until the load has ended. It gives
// up its place among the scans while it waits.
func (b *Budget) awaitLoad(pending *segment.PendingError) error {
	if b.late != nil {
		b.leave()
		ready, began := make(chan struct{}), b.set.o.Clock.Now()
		pending.Notify(func() { close(ready) })
		select {
		case <-ready:
			return nil
		case <-b.late:
			b.stalled = b.stalled || b.set.o.Clock.Now().Sub(began) >= slowLoad
		}
	}
	return errors.Join(errBudget, pending)
}

// places is how many scans run at a time.
func places() int { return max(1, runtime.GOMAXPROCS(0)/2) }
