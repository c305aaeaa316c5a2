package assembly

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// The bounds of the backoff between attempts to open partitions.
const (
	reopenFirst = 500 * time.Millisecond
	reopenMost  = 30 * time.Second
)

// reopener retries partitions that failed to open, for example on a full disk, until all are open or the broker stops.
type reopener struct {
	clock clock.Clock
	log   *slog.Logger
	// open makes one attempt and returns the partitions that are still not open. It is called with mu held.
	open func() (left []engine.Spec, err error)

	mu      sync.Mutex
	timer   clock.Timer // nil if there is nothing to retry
	backoff time.Duration
	closed  bool

	last atomic.Pointer[openResult] // readable during a slow attempt
}

type openResult struct {
	left []engine.Spec
	err  error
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
	if r.timer == nil {
		r.log.Error("partitions not opened; retrying until they are", "partitions", len(left), "error", err)
	} else {
		r.timer.Stop()
	}
	r.backoff = reopenFirst
	r.timer = r.clock.AfterFunc(r.backoff, r.attempt)
}

func (r *reopener) attempt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.timer == nil {
		return
	}
	r.timer.Stop() // failedLocked may have armed another timer while this call waited for mu
	left, err := r.open()
	r.last.Store(&openResult{left, err})
	if err == nil {
		r.timer = nil
		r.log.Info("all partitions are open")
		return
	}
	r.log.Debug("failed to open partitions", "partitions", len(left), "error", err)
	r.backoff = min(2*r.backoff, reopenMost)
	r.timer = r.clock.AfterFunc(r.backoff, r.attempt)
}

// close stops retrying and waits for a running attempt.
func (r *reopener) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
}
