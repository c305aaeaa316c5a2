package task

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// coroutines is a Scheduler on the test's goroutine.
type coroutines struct {
	ready []func() bool
	next  []func() (func() bool, bool)
	yield func(func() bool) bool
}

func (s *coroutines) Go(f func()) {
	next, _ := iter.Pull(func(yield func(func() bool) bool) {
		s.yield = yield
		f()
	})
	s.ready, s.next = append(s.ready, func() bool { return true }), append(s.next, next)
}

func (s *coroutines) Wait(ready func() bool) {
	yield := s.yield
	yield(ready)
	s.yield = yield
}

func (s *coroutines) run() {
	for {
		i := slices.IndexFunc(s.ready, func(ready func() bool) bool { return ready != nil && ready() })
		if i < 0 {
			return
		}
		ready, _ := s.next[i]()
		s.ready[i] = ready
	}
}

// TestLoopAgainstModel compares the moments of the steps with a model, under random wakes, delays and durations.
func TestLoopAgainstModel(t *testing.T) {
	const never = 1 << 30
	for seed := range uint64(200) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), new(coroutines)
		c := clock.NewManual(time.Unix(int64(seed)-100, 0)) // the monotonic clock of some seeds is below zero
		g := NewGroup(c, s)
		now, due, busy := 0, never, false
		wake := g.Loop(func(ctx context.Context) time.Duration {
			if busy || now < due {
				t.Errorf("seed %d: a step at %d, due at %d, while busy is %t", seed, now, due, busy)
			}
			due, busy = never, true
			_ = Sleep(ctx, c, time.Duration(1+rng.IntN(3)))
			busy = false
			if delay := rng.IntN(12); delay < 8 {
				due = min(due, now+delay)
				return time.Duration(delay)
			}
			return Idle
		})
		for range 200 {
			s.run()
			if within := rng.IntN(60); within < 10 {
				due = min(due, now+within)
				wake(time.Duration(within))
			}
			if s.run(); !busy && due <= now {
				t.Fatalf("seed %d: no step at %d, due at %d", seed, now, due)
			}
			now++
			c.Advance(1)
		}
		s.run()
		g.Close()
		due = never
		wake(0)
		c.Advance(time.Hour)
		s.run()
	}
}

func TestCloseCancelsAndWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGroup(clock.System, nil)
		var ended atomic.Int32
		linger := func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			ended.Add(1)
		}
		g.Go(linger)
		go g.Run(context.Background(), linger)
		g.Loop(func(ctx context.Context) time.Duration {
			linger(ctx)
			return 0
		})(time.Minute)
		time.Sleep(time.Hour)
		g.Close()
		if n := ended.Load(); n != 3 || g.Go(linger) || g.Run(t.Context(), linger) {
			t.Errorf("%d of 3 tasks have ended, or the closed group accepts another", n)
		}
		g.Close()
	})
}

func TestWaitsInASimulation(t *testing.T) {
	c, s := clock.NewManual(time.Unix(0, 0)), new(coroutines)
	var order []int
	var err error
	NewGroup(c, s).Go(func(ctx context.Context) {
		Parallel(ctx, 3, func(i int) {
			_ = Sleep(ctx, c, time.Duration(3-i))
			order = append(order, i)
		})
		ctx, cancel := WithTimeout(ctx, c, 2)
		defer cancel()
		err = AwaitErr(ctx, func(func(error)) {})
	})
	for range 6 {
		s.run()
		c.Advance(1)
	}
	if !slices.Equal(order, []int{2, 1, 0}) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("order %v, error %v", order, err)
	}
}

func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, stop := time.Now(), make(chan struct{})
		time.AfterFunc(90*time.Second, func() { close(stop) })
		first, second := Pause(clock.System, time.Minute, stop), Pause(clock.System, time.Minute, stop)
		if !first || second || time.Since(began) != 90*time.Second || !Pause(clock.System, 0, stop) {
			t.Errorf("the pauses return %t and %t after %v", first, second, time.Since(began))
		}
	})
}

func TestAwaitPrefersTheResult(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if got, err := Await(ctx, func(done func(int, error)) { done(7, nil) }); got != 7 || err != nil {
			t.Fatal(got, err)
		}
	}
	if err := Sleep(ctx, clock.System, time.Hour); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
