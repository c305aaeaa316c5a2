package store

import (
	"sync"
	"time"
)

const (
	// A round with fewer bytes than smallRound takes the fixed time of a sync. One with more than largeRound shows the
	// disk's rate.
	smallRound, largeRound = 128 << 10, 1 << 20
	// maxAllowance bounds how much later a hung disk is noticed during a very large round.
	maxAllowance = time.Minute
)

// diskSpeed is what the commit rounds show of the disk. Times are on the monotonic clock.
type diskSpeed struct {
	mu sync.Mutex

	running bool
	beganAt time.Duration
	// All appended bytes when the current round began, and when the one before it did.
	appended, appendedBefore int64

	syncCost       time.Duration
	bytes, seconds float64 // of recent large rounds

	provedAt time.Duration // the end of the last round that synced a segment
	proved   bool
}

// roundWork is what a round has synced.
type roundWork struct{ anything, segments bool }

func (d *diskSpeed) begin(now time.Duration, appended int64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.running = true
	d.beganAt = now
	d.appendedBefore = d.appended
	d.appended = appended
}

// end lets only small rounds raise the cost of a sync. Otherwise a load would raise it, and thereby its own window.
func (d *diskSpeed) end(now time.Duration, appended int64, work roundWork) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.running = false
	if !work.anything {
		return
	}

	took := now - d.beganAt
	switch small := appended-d.appendedBefore < smallRound; {
	case took < d.syncCost:
		d.syncCost -= (d.syncCost - took) / 4
	case small:
		d.syncCost += min(took-d.syncCost, d.syncCost+time.Millisecond) / 4
	}

	if work.segments { // The write-ahead log may be on another disk.
		d.proved = true
		d.provedAt = now
	}
	if bytes := d.appended - d.appendedBefore; bytes > largeRound {
		d.bytes = d.bytes*0.75 + float64(bytes)
		d.seconds = d.seconds*0.75 + took.Seconds()
	}
}

// allowance returns how much longer than stallAfter the current round may take: up to twice the time that its bytes
// need at the recent rate. It is zero for the rounds that admission bounds.
func (d *diskSpeed) allowance() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.allowanceLocked()
}

func (d *diskSpeed) allowanceLocked() time.Duration {
	if !d.running || d.bytes == 0 {
		return 0
	}

	expected := float64(d.appended-d.appendedBefore) / d.bytes * d.seconds
	extra := min(2*expected-stallAfter.Seconds(), maxAllowance.Seconds())
	return time.Duration(max(extra, 0) * float64(time.Second))
}

func (d *diskSpeed) workedAgo(now time.Duration) (ago time.Duration, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if extra := d.allowanceLocked(); extra > 0 {
		return max(now-d.beganAt-extra, 0), true
	}
	return now - d.provedAt, d.proved
}

// SyncCost returns how long a commit round with few bytes takes.
func (s *Store) SyncCost() time.Duration {
	d := &s.committer.speed
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncCost
}

// WorkedAgo returns the time since a commit round has synced a segment. A very large round counts as one for a part of the
// time that it should take.
func (s *Store) WorkedAgo() (ago time.Duration, known bool) {
	return s.committer.speed.workedAgo(s.clock.Steady())
}
