package store

import (
	"testing"
	"time"
)

// timedRounds runs rounds back to back.
type timedRounds struct {
	diskSpeed
	now      time.Duration
	appended int64
}

func (r *timedRounds) start(bytes int64) {
	r.appended += bytes
	r.begin(r.now, r.appended)
}

func (r *timedRounds) run(n int, bytes int64, took time.Duration) {
	for range n {
		r.start(bytes)
		r.now += took
		r.end(r.now, r.appended, roundWork{anything: true, segments: bytes > largeRound})
	}
}

func TestSyncCostIgnoresTheBytesOfRounds(t *testing.T) {
	var r timedRounds
	near := func(want time.Duration) {
		t.Helper()
		if r.syncCost < want*9/10 || r.syncCost > want*3/2 {
			t.Errorf("the cost is %v, want %v", r.syncCost, want)
		}
	}

	r.run(40, 1000, 15*time.Millisecond)
	near(15 * time.Millisecond)
	r.run(100, 8<<20, 250*time.Millisecond)
	near(15 * time.Millisecond)
	r.run(1, 1000, 3*time.Second)
	near(15 * time.Millisecond)
	r.run(40, 8<<20, 2*time.Millisecond)
	near(2 * time.Millisecond)
}

func TestLargeRoundIsNoStall(t *testing.T) {
	for _, c := range []struct {
		bytes     int64
		stalledAt time.Duration
	}{
		{1000, stallAfter},
		{64 << 20, stallAfter},
		{320 << 20, 20 * time.Second},
		{1 << 40, stallAfter + maxAllowance},
	} {
		var r timedRounds
		r.run(10, 8<<20, 250*time.Millisecond)
		r.start(c.bytes)

		before, _ := r.workedAgo(r.now + c.stalledAt - time.Millisecond)
		after, known := r.workedAgo(r.now + c.stalledAt + time.Millisecond)
		if !known || before > stallAfter || after < stallAfter {
			t.Errorf("%d bytes at 32 MiB/s: around %v, the disk has worked %v and %v ago", c.bytes, c.stalledAt, before, after)
		}
	}
}

func TestWriteAheadLogProvesNothingOfTheDataDisk(t *testing.T) {
	var r timedRounds
	r.run(10, 1000, time.Millisecond)
	if ago, known := r.workedAgo(r.now); known {
		t.Errorf("the disk has worked %v ago", ago)
	}
}
