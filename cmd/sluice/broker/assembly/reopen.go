package assembly

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/iolock"
	"github.com/sluicelog/sluice/replica/engine"
)

// The bounds of the backoff between attempts to open partitions.
const (
	reopenFirst = 500 * time.Millisecond
	reopenMost  = 30 * time.Second
)

// reopener retries partitions that failed to open, for example on a full disk, until all are open or the broker stops.
type reopener struct {
	tasks *task.Group
	wake  func(time.Duration)
	log   *slog.Logger
	// open makes one attempt and returns the partitions that are still not open. It is called with mu held.
	open func() (left []engine.Spec, err error)

	mu      iolock.Mutex
	backoff time.Duration // 0 if there is nothing to retry
	closed  bool

	last atomic.Pointer[openResult] // readable during a slow attempt
}

type openResult struct {
	left []engine.Spec
	err  error
}

func newReopener(tasks *task.Group, log *slog.Logger, open func() ([]engine.Spec, error)) *reopener {
	r := &reopener{tasks: tasks, log: log, open: open}
	r.wake = tasks.Loop(r.attempt)
	return r
}

// status returns the result of the last attempt. The caller must not modify it.
func (r *reopener) status() ([]engine.Spec, error) {
	if last := r.last.Load(); last != nil {
		return last.left, last.err
	}
	return nil, nil
}

// failedLocked starts retrying. The caller holds mu.
func (r *reopener) failedLocked(left []engine.Spec, err error) {
	if r.closed {
		return
	}
	r.last.Store(&openResult{left, err})
	if r.backoff == 0 {
		r.log.Error("partitions not opened; retrying until they are", "partitions", len(left), "error", err)
	}
	r.backoff = reopenFirst
	r.wake(r.backoff)
}

func (r *reopener) attempt(context.Context) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.backoff == 0 {
		return task.Idle
	}
	left, err := r.open()
	r.last.Store(&openResult{left, err})
	if err == nil {
		r.backoff = 0
		r.log.Info("all partitions are open")
		return task.Idle
	}
	r.log.Debug("failed to open partitions", "partitions", len(left), "error", err)
	r.backoff = min(2*r.backoff, reopenMost)
	return r.backoff
}

// close stops retrying and waits for a running attempt.
func (r *reopener) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.tasks.Close()
}
