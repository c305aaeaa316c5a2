package node

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/txn/coordinator"
)

const (
	// preparedLook is how often prepared transactions are looked at.
	preparedLook = 30 * time.Second
	// preparedLong is how long one may wait for its second phase without a warning.
	preparedLong = 5 * time.Minute
)

// preparedWatch warns of transactions that wait long for their second phase: no timeout ends them, and
// read_committed readers of their partitions wait as well. A line comes after preparedLong, and then each time
// when the age has doubled.
type preparedWatch struct {
	clock clock.Clock
	log   *slog.Logger
	ask   func(func(coordinator.Prepared))

	mu     sync.Mutex
	closed bool
	timer  clock.Timer
	oldest coordinator.Prepared // as it was last seen
	warnAt time.Duration        // the age at which the next line is due
}

func (w *preparedWatch) start() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = w.clock.AfterFunc(preparedLook, w.look)
}

func (w *preparedWatch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed = true; w.timer != nil {
		w.timer.Stop()
	}
}

func (w *preparedWatch) look() { w.ask(w.seen) }

func (w *preparedWatch) seen(p coordinator.Prepared) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	if p.OldestID != w.oldest.OldestID || p.OldestMs != w.oldest.OldestMs {
		w.warnAt = preparedLong
	}
	w.oldest = p
	if age := w.ageLocked(); age >= w.warnAt && p.Count > 0 {
		w.log.Warn("open transaction has no timeout and is blocking read_committed consumers; complete or abort it",
			"transactional_id", p.OldestID, "age", age.Round(time.Second).String(), "waiting", p.Count,
			"help", "sluice txn describe")
		w.warnAt = 2 * age
	}
	w.timer = w.clock.AfterFunc(preparedLook, w.look)
}

func (w *preparedWatch) ageLocked() time.Duration {
	return w.clock.Now().Sub(time.UnixMilli(w.oldest.OldestMs))
}

// note is for /readyz; "" when none waits for long.
func (w *preparedWatch) note() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	age := w.ageLocked()
	if w.oldest.Count == 0 || age < preparedLong {
		return ""
	}
	return fmt.Sprintf("the transaction of %q has awaited completion for %v and has no timeout", w.oldest.OldestID,
		age.Round(time.Second))
}
