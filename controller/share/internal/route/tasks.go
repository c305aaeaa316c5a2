package route

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Tasks runs functions in the background until it is closed.
type Tasks struct {
	Clock     clock.Clock
	simulated bool
	group     *task.Group
}

// NewTasks returns tasks that run on goroutines or, if simulated, on timers of the clock.
func NewTasks(c clock.Clock, simulated bool) *Tasks {
	return &Tasks{c, simulated, task.NewGroup(c, nil)}
}

// Go runs f soon. It returns false if the tasks are closed.
func (t *Tasks) Go(f func()) bool {
	if t.simulated {
		return t.group.Run(context.Background(), func(context.Context) { t.After(0, f) })
	}
	return t.group.Go(func(context.Context) { f() })
}

// After runs f when d has passed.
func (t *Tasks) After(d time.Duration, f func()) clock.Timer {
	return t.Clock.AfterFunc(d, func() { t.group.Run(context.Background(), func(context.Context) { f() }) })
}

// Close waits for the running functions. No others start afterwards.
func (t *Tasks) Close() { t.group.Close() }
