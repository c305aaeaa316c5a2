package pace

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// congested returns a Priority whose commits are slow for the next second.
func congested() *Priority {
	p := NewPriority(clock.System)
	p.Committed(time.Millisecond)
	p.Committed(time.Second)
	return p
}

// elapsed runs n operations of the given length in parallel.
func elapsed(p *Priority, n int, each time.Duration) time.Duration {
	var wg sync.WaitGroup
	began := time.Now()
	for range n {
		wg.Go(func() { p.Do(func() { time.Sleep(each) }) })
	}
	wg.Wait()
	return time.Since(began)
}

func TestOnlySlowCommitsDelayOtherOperations(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		commits []time.Duration
		idle    time.Duration
		want    time.Duration
	}{
		"no commits":          {want: 2 * ms},
		"fast commits":        {commits: []time.Duration{ms / 10, ms}, want: 2 * ms},
		"a disk that is slow": {commits: []time.Duration{10 * ms, 20 * ms}, want: 2 * ms},
		"a slow commit":       {commits: []time.Duration{ms, 10 * ms}, want: 4 * 3 * ms},
		"an earlier one":      {commits: []time.Duration{ms, 10 * ms}, idle: 100 * ms, want: 2 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPriority(clock.System)
			for _, took := range c.commits {
				p.Committed(took)
			}
			time.Sleep(c.idle)
			if got := elapsed(p, 4, 2*ms); got != c.want {
				t.Errorf("%s: four operations took %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestNoOperationStarves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := congested()
		var stuck sync.WaitGroup
		defer stuck.Wait()
		stuck.Go(func() { elapsed(p, 1, time.Minute) })
		synctest.Wait()
		if got := elapsed(p, 100, 0); got != maxWait {
			t.Errorf("operations waited %v behind one that hangs", got)
		}
	})
}

func TestLastingSlownessBecomesNormal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := congested()
		for range 2000 {
			time.Sleep(10 * time.Millisecond)
			p.Committed(10 * time.Millisecond)
		}
		if p.Congested() {
			t.Error("the disk still counts as congested")
		}
	})
}

func TestPacerRestsWhileCommitsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Pacer{Clock: clock.System, Priority: congested()}
		for _, want := range []time.Duration{15 * time.Millisecond, 10 * time.Millisecond} {
			_ = p.Take(StepBytes)
			began := time.Now()
			time.Sleep(10 * time.Millisecond)
			if err := p.Take(StepBytes); err != nil || time.Since(began) != want {
				t.Errorf("a step of 10 ms took %v, want %v; %v", time.Since(began), want, err)
			}
			time.Sleep(maxHold)
		}
	})
}

func TestPacerDoesNotRestForItsOwnPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Pacer{Clock: clock.System, Priority: congested()}
		_ = p.Take(StepBytes)
		p.Rate.Store(5 * StepBytes)
		began := time.Now()
		for range 4 {
			_ = p.Take(StepBytes / 4)
		}
		if took := time.Since(began).Round(time.Millisecond); took != 200*time.Millisecond {
			t.Errorf("a step took %v", took)
		}
	})
}

func TestSmallReadsWaitNoLongerThanALargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := congested()
		p.turn <- struct{}{} // another operation keeps the turn
		began := time.Now()
		for range 16 {
			p.Read(StepBytes/16, func() {})
		}
		if took := time.Since(began); took != maxWait {
			t.Errorf("the reads took %v, want %v", took, maxWait)
		}
	})
}

func TestCloseEndsRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := congested()
		began := time.Now()
		time.AfterFunc(time.Millisecond, p.Close)

		p.Rest(time.Second)
		p.Rest(time.Second)

		if got := time.Since(began); got != time.Millisecond {
			t.Errorf("two rests took %v, want them to end with Close after 1ms", got)
		}
	})
}
