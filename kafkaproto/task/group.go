package task

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Scheduler runs tasks as coroutines in a simulation.
type Scheduler interface {
	// Go runs f later, in place of a goroutine.
	Go(f func())
	// Wait suspends the calling task until ready returns true.
	Wait(ready func() bool)
}

type schedulerKey struct{}

// Group owns tasks. It is safe for concurrent use.
type Group struct {
	clock     clock.Clock
	scheduler Scheduler
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup

	mu     sync.Mutex // orders each start with Close, and guards the loops
	loops  []*loop
	guests map[*context.CancelFunc]struct{} // the calls of Run in progress
}

// NewGroup returns a group, which must be closed. The scheduler is nil outside a simulation. Only Loop uses the clock.
func NewGroup(c clock.Clock, s Scheduler) *Group {
	g := &Group{clock: c, scheduler: s, guests: make(map[*context.CancelFunc]struct{})}
	g.ctx, g.cancel = context.WithCancel(context.WithValue(context.Background(), schedulerKey{}, s))
	return g
}

// Go starts a task, whose context ends at Close. After Close it returns false and does not call f.
func (g *Group) Go(f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.goLocked(f)
}

func (g *Group) goLocked(f func(context.Context)) bool {
	if g.ctx.Err() != nil {
		return false
	}
	if g.scheduler != nil {
		g.scheduler.Go(func() { f(g.ctx) })
	} else {
		g.running.Go(func() { f(g.ctx) })
	}
	return true
}

// Run is Go on the caller's goroutine: the context of f ends with ctx or at Close, and Close waits for f.
func (g *Group) Run(ctx context.Context, f func(context.Context)) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g.mu.Lock()
	if g.ctx.Err() != nil {
		g.mu.Unlock()
		return false
	}
	g.guests[&cancel] = struct{}{} // context.AfterFunc would start a goroutine, which a simulation cannot order
	g.running.Add(1)
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.guests, &cancel)
		g.running.Done()
	}()
	f(ctx)
	return true
}

// Close cancels all tasks and waits for them. A simulation ends its coroutines itself, so there Close does not wait.
// It may be called repeatedly, but not by a task of the group.
func (g *Group) Close() {
	g.mu.Lock()
	g.cancel()
	for cancel := range g.guests {
		(*cancel)()
	}
	for _, l := range g.loops {
		l.disarm()
	}
	g.mu.Unlock()
	if g.scheduler == nil {
		g.running.Wait()
	}
}

// Idle is the delay with which a step leaves its loop waiting for the next wake.
const Idle time.Duration = math.MaxInt64

// Loop runs step as a task, one at a time, and again after the delay that it returns. The loop begins idle and lasts
// until Close. wake makes a step begin within the given time, or as soon after that as the running one has returned.
// It never blocks.
func (g *Group) Loop(step func(context.Context) time.Duration) (wake func(within time.Duration)) {
	l := &loop{g: g, step: step, due: Idle}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.loops = append(g.loops, l)
	return func(within time.Duration) { l.schedule(within, false) }
}

type loop struct {
	g     *Group
	step  func(context.Context) time.Duration
	due   time.Duration // of the next step on the monotonic clock, or Idle
	timer clock.Timer
	busy  bool
}

func (l *loop) schedule(within time.Duration, stepEnded bool) {
	l.g.mu.Lock()
	defer l.g.mu.Unlock()
	now, before := l.g.clock.Steady(), l.due
	if within < Idle-max(now, 0) { // the sum must not overflow, and a clock may begin below zero
		l.due = min(l.due, now+within)
	}
	l.busy = l.busy && !stepEnded
	if l.busy || l.due == Idle || l.due == before && !stepEnded || l.g.ctx.Err() != nil {
		return
	}
	if l.due <= now {
		l.startLocked()
		return
	}
	l.disarm()
	due := l.due
	l.timer = l.g.clock.AfterFunc(due-now, func() {
		l.g.mu.Lock()
		defer l.g.mu.Unlock()
		if l.due == due && !l.busy { // otherwise Stop came too late
			l.startLocked()
		}
	})
}

func (l *loop) startLocked() {
	l.disarm()
	l.busy, l.due = true, Idle
	l.g.goLocked(func(ctx context.Context) { l.schedule(l.step(ctx), true) })
}

func (l *loop) disarm() {
	if l.timer != nil {
		l.timer.Stop()
	}
}
