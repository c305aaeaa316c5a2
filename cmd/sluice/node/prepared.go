package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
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
	tasks *task.Group

	mu     sync.Mutex
	oldest coordinator.Prepared // as it was last seen
	warnAt time.Duration        // the age at which the next line is due
}

func (w *preparedWatch) start() {
	w.tasks = task.NewGroup(w.clock, nil)
	w.tasks.Loop(w.look)(preparedLook)
}

func (w *preparedWatch) look(ctx context.Context) time.Duration {
	p, err := task.Await(ctx, func(done func(coordinator.Prepared, error)) { w.ask(func(p coordinator.Prepared) { done(p, nil) }) })
	if err != nil {
		return task.Idle
	}
	w.mu.Lock()
	defer w.mu.Unlock()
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
	return preparedLook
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
