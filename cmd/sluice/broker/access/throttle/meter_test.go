package throttle

import (
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// fixture is a meter with one rule.
type fixture struct {
	*Meter
	clock *clock.Manual
	rule  quota.Rule
}

var everyClientID = quota.Entity{ClientID: quota.Name{Default: true}}

func newFixture(entity quota.Entity, limits quota.Limits) *fixture {
	f := &fixture{clock: clock.NewManual(time.Unix(1000, 0)), rule: quota.Rule{Entity: entity, Limits: limits}}
	f.Meter = New(Options{Clock: f.clock, Rules: func() quota.Store { return f }, Windows: Windows{11, time.Second}})
	return f
}

func (f *fixture) Quota(e quota.Entity) *quota.Rule {
	if e != f.rule.Entity {
		return nil
	}
	return &f.rule
}

func (f *fixture) client(user, id string) *Account {
	a, _ := f.Account(quota.Entity{User: quota.Name{Text: user}, ClientID: quota.Name{Text: id}})
	return &a
}

// TestRateHolds lets connections of one user send requests of any size as soon as their throttle ends.
func TestRateHolds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := float64(rapid.IntRange(1, 1<<30).Draw(t, "rate"))
		seconds := rapid.SliceOfN(rapid.Float64Range(0.1, 30), 1, 8).Draw(t, "request sizes")
		f := newFixture(quota.Entity{User: quota.Name{Default: true}}, quota.Limits{quota.Produce: rate})
		ready, now, sent := make([]time.Duration, len(seconds)), time.Duration(0), 0.0
		for range 200 {
			i := slices.Index(ready, slices.Min(ready))
			f.clock.Advance(ready[i] - now)
			now, sent = ready[i], sent+seconds[i]
			ready[i] += f.client("alice", strconv.Itoa(i)).Charge(quota.Produce, seconds[i]*rate)
		}
		if took := slices.Max(ready).Seconds(); math.Abs(took-(sent-1)) > 0.001 {
			t.Fatalf("%.3f seconds of quota, of which one is free, took %.3f s", sent, took)
		}
		if delay := f.client("bob", "0").Delay(quota.Produce); delay != 0 {
			t.Fatalf("another user waits %v", delay)
		}
	})
}

func TestBounds(t *testing.T) {
	f := newFixture(everyClientID, quota.Limits{quota.Produce: 100, quota.RequestTime: 10})
	a := f.client("alice", "")
	for i, step := range []struct {
		idle   time.Duration
		kind   quota.Kind
		amount float64
		want   time.Duration
	}{
		{0, quota.Produce, 100, 0},
		{time.Minute, quota.Produce, 1200, time.Second},
		{0, quota.Produce, 1e18, maxDelay},
		{0, quota.RequestTime, 3600, time.Second},
		{12 * time.Second, quota.RequestTime, 0, 0},
		{0, quota.Fetch, 1e18, 0},
	} {
		f.clock.Advance(step.idle)
		if got := a.Charge(step.kind, step.amount); got != step.want {
			t.Errorf("step %d: waits %v, want %v", i, got, step.want)
		}
	}
	f.rule.Limits[quota.Produce] = 0
	if u := f.Usage(); len(u) != 1 || u[0].Charged != 3600 || u[0].PerSecond != 0.1 {
		t.Errorf("usage: %+v", u)
	}
}

func TestFullTableSharesABucket(t *testing.T) {
	f := newFixture(everyClientID, quota.Limits{quota.Produce: 100})
	var delay time.Duration
	for i := range maxBuckets + 10 {
		delay = f.client("alice", strconv.Itoa(i)).Charge(quota.Produce, 100)
	}
	if len(f.buckets) != maxBuckets+1 || delay != 9*time.Second {
		t.Errorf("%d buckets, delay %v", len(f.buckets), delay)
	}
	f.clock.Advance(sweepInterval)
	if f.client("alice", "new").Charge(quota.Produce, 1); len(f.buckets) != 1 {
		t.Errorf("%d buckets after the sweep", len(f.buckets))
	}
}
