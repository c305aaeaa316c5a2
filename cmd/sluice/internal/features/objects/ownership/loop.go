package ownership

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Tasks runs work in a simulation. See api.Scheduler.
type Tasks interface {
	Go(f func())
	Wait(ready func() bool)
}

// loop repeats a task after the delay that the task returns.
type loop struct {
	o    *Options
	ctx  context.Context
	task func(context.Context) time.Duration

	mu      sync.Mutex
	timer   clock.Timer
	running sync.WaitGroup
}

func (l *loop) schedule(after time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() == nil {
		l.timer = l.o.Clock.AfterFunc(after, l.fire)
	}
}

func (l *loop) fire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch run := func() { l.schedule(l.task(l.ctx)) }; {
	case l.ctx.Err() != nil:
	case l.o.Tasks != nil:
		l.o.Tasks.Go(run)
	default:
		l.running.Go(run)
	}
}

// stop waits for the task, whose context must have ended.
func (l *loop) stop() {
	l.mu.Lock()
	if l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	l.running.Wait()
}

// requestTimeout bounds a round of small requests.
const requestTimeout = 20 * time.Second

var errTimeout = fmt.Errorf("timed out after %v", requestTimeout)

// withTimeout is context.WithTimeout by the broker's clock.
func (o *Options) withTimeout(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := o.Clock.AfterFunc(requestTimeout, func() { cancel(errTimeout) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}
