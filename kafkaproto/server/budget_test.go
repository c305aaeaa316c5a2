package server

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func noWait() {}

func user(n int) memory.Owner { return memory.OwnerOf(fmt.Sprint("User:", n), netip.Addr{}) }

// TestBudgetModel lets many frames grow step by step, hold what they have and end. All of them
// must get through (no two wait for each other), and never is more held than the limit and one
// frame besides.
func TestBudgetModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rapid.Check(bubble{t}, func(rt *rapid.T) {
			limit := rapid.Int64Range(1, 2000).Draw(rt, "limit")
			b := &budget{limit: limit}
			frames := rapid.IntRange(1, 20).Draw(rt, "frames")
			var through atomic.Int64
			var largest int64
			type growth struct {
				steps []int64
				pause time.Duration
			}
			plans := make([]growth, frames)
			for i := range plans {
				plans[i].steps = rapid.SliceOfN(rapid.Int64Range(1, 900), 1, 5).Draw(rt, "steps")
				plans[i].pause = time.Duration(rapid.IntRange(0, 5).Draw(rt, "pause"))
				var total int64
				for _, n := range plans[i].steps {
					total += n
				}
				largest = max(largest, total)
			}
			for _, p := range plans {
				go func() {
					l := &lease{account: b.open(user(int(p.pause) % 3))}
					for _, n := range p.steps {
						if !b.grow(l, n, false, nil, time.Hour, noWait) || b.inUse() > limit+largest {
							return
						}
						time.Sleep(p.pause)
					}
					b.end(l)
					b.end(l) // answered and recycled: only the first counts
					through.Add(1)
				}()
			}
			time.Sleep(time.Second)
			if n := through.Load(); n != int64(frames) {
				rt.Fatalf("%d of %d frames got through; the rest is stuck or over the limit", n, frames)
			}
			if used := b.inUse(); used != 0 {
				rt.Fatalf("%d bytes still held", used)
			}
		})
	})
}

func TestBudgetLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &budget{limit: 100}
		one := lease{account: b.open(user(1))}
		first, over, third, small := one, one, one, one
		b.grow(&first, 70, false, nil, time.Hour, noWait)
		b.grow(&over, 80, false, nil, time.Hour, noWait) // overdraws
		quit := make(chan struct{})
		waits := 0
		got := make(chan bool, 2)
		go func() { got <- b.grow(&third, 50, false, quit, time.Hour, func() { waits++ }) }()
		synctest.Wait()
		if waits != 1 || len(got) != 0 {
			t.Fatalf("the third frame waited %d times, answers %d; want it in line", waits, len(got))
		}
		if !b.grow(&over, 100, false, nil, time.Hour, func() { t.Error("the overdrawing frame waits") }) {
			t.Fatal("the overdrawing frame is refused")
		}
		if !b.grow(&small, 10, true, nil, time.Hour, func() { t.Error("a small frame waits") }) {
			t.Fatal("a small frame is refused")
		}
		// Who leaves the line lets the next one up.
		fourth := one
		go func() { got <- b.grow(&fourth, 5, false, nil, time.Hour, noWait) }()
		synctest.Wait()
		close(quit)
		synctest.Wait()
		if len(got) != 1 || <-got {
			t.Fatal("the frame whose connection ended is still in line, or was granted")
		}
		b.end(&over)
		synctest.Wait()
		if len(got) != 1 || !<-got {
			t.Fatal("the fourth frame is stuck though there is room")
		}
		b.end(&first)
		b.end(&small)
		b.end(&fourth)
		b.end(&third)
		if b.inUse() != 0 {
			t.Fatalf("%d bytes held at the end", b.inUse())
		}
	})
}

func TestSmallFramePassesItsOwnersLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const large = 1 << 20
		b := &budget{limit: 2 * large}
		one := lease{account: b.open(user(1))}
		first, over, third, small := one, one, one, one
		small.yield = -smallLead
		b.grow(&first, large, false, nil, time.Hour, noWait)
		b.grow(&over, large, false, nil, time.Hour, noWait)
		go b.grow(&third, large, false, nil, time.Hour, noWait)
		synctest.Wait()

		if !b.grow(&small, smallFrame, false, nil, time.Second, noWait) {
			t.Error("the small frame waits although it fits")
		}
		b.end(&over)
	})
}

func TestSmallFramePassesAFullBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 16 << 20
		b := &budget{limit: limit}
		account := b.open(user(1))
		quit := make(chan struct{})
		defer close(quit)
		for range limit / smallFrame { // Each large frame begins with a claim of this size.
			go b.grow(&lease{account: account}, smallFrame, false, quit, time.Hour, noWait)
		}
		synctest.Wait()

		if !b.grow(&lease{account: account, small: true, yield: -smallLead}, smallFrame, false, nil, time.Second, noWait) {
			t.Error("the small frame waits for the end of a large one")
		}
	})
}

func TestBulkFrameYieldsForALimitedTime(t *testing.T) {
	const large, patience = 1 << 20, frameWaits * time.Minute
	for waited, bulkFirst := range map[time.Duration]bool{59 * time.Second: false, 61 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			b := &budget{limit: large}
			one := lease{account: b.open(user(1))}
			over, bulk, other := one, one, one
			bulk.yield = time.Minute
			b.grow(&over, large, false, nil, patience, noWait)

			served := make(chan *lease, 2)
			for _, l := range []*lease{&bulk, &other} {
				go func() {
					b.grow(l, large, false, nil, patience, noWait)
					served <- l
					b.end(l)
				}()
				time.Sleep(waited)
			}

			b.end(&over)
			if got := <-served == &bulk; got != bulkFirst {
				t.Errorf("after %v, the bulk frame is first: %t", waited, got)
			}
		})
	}
}

// TestBudgetLineLeft: nobody passes the line, and who leaves it lets the next one up.
func TestBudgetLineLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &budget{limit: 100}
		one := lease{account: b.open(user(1))}
		first, over, third, fourth := one, one, one, one
		b.grow(&first, 50, false, nil, time.Hour, noWait)
		b.grow(&over, 60, false, nil, time.Hour, noWait) // overdraws
		quit := make(chan struct{})
		var thirdGot, fourthGot atomic.Int64 // 1 granted, -1 refused
		grow := func(l *lease, n int64, got *atomic.Int64) {
			if b.grow(l, n, false, quit, time.Hour, noWait) {
				got.Store(1)
			} else {
				got.Store(-1)
			}
		}
		go grow(&third, 50, &thirdGot)
		synctest.Wait()
		behind := make(chan struct{})
		go func() {
			if b.grow(&fourth, 5, false, behind, time.Hour, noWait) {
				fourthGot.Store(1)
			}
		}()
		synctest.Wait()
		if thirdGot.Load() != 0 || fourthGot.Load() != 0 {
			t.Fatalf("third %d, fourth %d; want both in line", thirdGot.Load(), fourthGot.Load())
		}
		close(quit)
		synctest.Wait()
		if thirdGot.Load() != -1 || fourthGot.Load() != 1 {
			t.Fatalf("third %d, fourth %d; want -1 and 1", thirdGot.Load(), fourthGot.Load())
		}
	})
}

func TestSlowSenderGivesWayOnlyToAnotherUserWhoGains(t *testing.T) {
	for _, c := range []struct {
		name              string
		waiter            int
		held, wants       int64
		overdrawn         bool
		ifSlow, ifStalled bool
	}{
		{"the same user", 1, 0, 50, true, false, false},
		{"a user that holds less", 2, 5, 50, false, true, true},
		{"a user that holds more", 2, 20, 50, false, false, true},
		{"a user at its own limit", 2, 70, 10, false, false, false},
		{"a user that needs the right to overdraw", 2, 70, 10, true, false, true},
	} {
		b := &budget{limit: 100}
		sender, waiter := &lease{account: b.open(user(1))}, &lease{account: b.open(user(c.waiter))}
		b.addLocked(sender, 10)
		b.addLocked(waiter, c.held)
		if b.mu.line = []*claim{{l: waiter, n: c.wants}}; c.overdrawn {
			b.mu.overdrawn = sender
		}
		if slow, stalled := b.displaces(sender, false), b.displaces(sender, true); slow != c.ifSlow || stalled != c.ifStalled {
			t.Errorf("%s displaces a slow sender: %v, and a stalled one: %v", c.name, slow, stalled)
		}
	}
}

func TestParkedFramesShareAQuarter(t *testing.T) {
	b := &budget{limit: 100}
	account := b.open(memory.Owner{})
	frame := func(size int64) *lease {
		l := &lease{account: account}
		b.grow(l, size, false, nil, 0, nil)
		return l
	}

	first, second := frame(20), frame(20)
	for range 2 {
		if !b.park(first) || b.park(second) {
			t.Fatal("exactly one frame of 20 must fit in 25")
		}
	}

	frame(35)
	if overdrawing := frame(1); b.park(overdrawing) {
		t.Error("a parked frame keeps the right to overdraw")
	}

	b.end(first)
	if !b.park(second) {
		t.Error("a frame that has ended keeps its place")
	}
}
