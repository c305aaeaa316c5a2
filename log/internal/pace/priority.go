package pace

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// A commit is slow if it takes minSlow, and slowFactor times as long as the fastest recent one.
	minSlow    = 2 * time.Millisecond
	slowFactor = 3
	// A slow commit congests the disk for holdFactor times its duration, up to maxHold.
	holdFactor = 10
	maxHold    = time.Second
	// An operation waits at most maxWait for its turn, and at most that much of its work counts for its rest.
	maxWait = 100 * time.Millisecond
)

// Priority lets commits go first. While they are slow, other operations take turns, and each then leaves the disk to
// commits for half as long as it has used it. A nil Priority never delays anything.
type Priority struct {
	clock   clock.Clock
	turn    chan struct{}
	closed  chan struct{}
	until   atomic.Int64  // the end of the congestion, on the monotonic clock
	fastest time.Duration // only Committed uses it

	writers atomic.Int64        // that are open
	copied  atomic.Int64        // the bytes of the steps that they have synced
	syncing *semaphore.Weighted // the bytes of the steps that Writers are syncing

	readahead struct { // of the device
		once  sync.Once
		bytes int64
	}
}

// NewPriority returns the Priority of an idle disk.
func NewPriority(c clock.Clock) *Priority {
	p := &Priority{clock: c, turn: make(chan struct{}, 1), closed: make(chan struct{}), syncing: semaphore.NewWeighted(maxUnsynced)}
	p.until.Store(int64(c.Steady())) // The clock's readings may be negative.
	return p
}

// Close ends all rests, present and future, so that a shutdown does not wait for the clock. Call it once.
func (p *Priority) Close() {
	if p != nil {
		close(p.closed)
	}
}

// Committed reports how long a commit took. One goroutine calls it.
func (p *Priority) Committed(took time.Duration) {
	if p == nil {
		return
	}
	if p.fastest += p.fastest / 1024; p.fastest == 0 || took < p.fastest { // It rises, to follow a disk that has become slower.
		p.fastest = took
	}
	if took > max(minSlow, slowFactor*p.fastest) {
		p.until.Store(max(p.until.Load(), int64(p.clock.Steady()+min(holdFactor*took, maxHold))))
	}
}

// Congested reports whether commits are slow.
func (p *Priority) Congested() bool { return p != nil && int64(p.clock.Steady()) < p.until.Load() }

// Copied returns the bytes that all Writers have synced.
func (p *Priority) Copied() int64 {
	if p == nil {
		return 0
	}
	return p.copied.Load()
}

// Do runs an operation, which must wait for its I/O.
func (p *Priority) Do(op func()) { p.yield(maxWait, 0, op) }

// Read is Do for a read of n bytes. A smaller read waits less, so that the bytes bound the delay, however they are split.
func (p *Priority) Read(n int64, read func()) {
	p.yield(maxWait*time.Duration(min(n, StepBytes))/StepBytes, 0, read)
}

// Rest follows a step that has used the disk outside a turn, for the given time.
func (p *Priority) Rest(worked time.Duration) { p.yield(maxWait, worked, func() {}) }

// yield runs op in a turn and then rests, or without one after wait. worked is how long the caller has used the disk outside a turn.
func (p *Priority) yield(wait, worked time.Duration, op func()) {
	if !p.Congested() {
		op()
		return
	}
	late := make(chan struct{})
	defer p.clock.AfterFunc(wait, func() { close(late) }).Stop()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-late:
		op()
		return
	}
	began := p.clock.Steady()
	op()
	task.Pause(p.clock, min(worked+p.clock.Steady()-began, maxWait)/2, p.closed)
}
