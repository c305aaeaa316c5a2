package admission

import (
	"math"
	"time"
)

// A producer with acks=0 takes a record for sent while it is still in a socket, where it can be reordered or lost. So its
// tickets, which are called one-way, may exceed a window by what that resource has shown to complete in some seconds.
// That only helps with a burst. A flood fills its socket at any bound, so the excess shrinks while one-way tickets wait.
//
// With 2 s on a disk of 10 MB/s, a burst of 20 MB passes. A flood starts 20 MB ahead, and from its fourth second on it
// delays other clients no more than a load with acks=all does.

const (
	// maxOneWayLog keeps a log below the 64 MiB without a commit at which its leader rejects batches.
	maxOneWayLog = 48 << 20
	// drainHorizon is the busy time over which a drain is averaged. Less evidence counts as if the rest had been idle,
	// because a throttled volume is much faster for its first bytes.
	drainHorizon = time.Second
)

// Burst is the time for which one-way tickets may exceed a window.
type Burst struct {
	Length time.Duration
	// Lasting means that a flood does not shorten it.
	Lasting bool
}

// flood is the time for which one-way tickets have been waiting.
type flood struct {
	waiting  int
	since    time.Duration // without a loadGap
	waitedAt time.Duration
}

func (f *flood) lasted(now time.Duration) time.Duration {
	if f.waiting == 0 && now-f.waitedAt > loadGap {
		return 0
	}
	return now - f.since
}

// count adds to the waiting tickets, or takes off.
func (f *flood) count(now time.Duration, tickets int) {
	f.since = now - f.lasted(now)
	f.waitedAt = now
	f.waiting += tickets
}

// burstLeft shrinks at half the speed of the clock, so that a flood continues at half the rate meanwhile.
func (m *Machine) burstLeft(now time.Duration) time.Duration {
	if m.burst.Lasting {
		return m.burst.Length
	}
	return max(m.burst.Length-m.flood.lasted(now)/2, 0)
}

// isOneWayReady is isReady for a one-way ticket. Its log is never abandoned, because a rejection would lose the batch.
func (m *Machine) isOneWayReady(now time.Duration, t *Ticket) bool {
	burst := m.burstLeft(now)
	switch {
	case !m.disk.hasRoomForOneWay(m.disk.oneWay, burst):
		return false
	case t.route == nil:
		return true
	case t.Log.uncommittedBytes >= maxOneWayLog, m.yielding.paused && burst == 0:
		return false
	case t.Log.isolated:
		return t.route.hasRoomForOneWay(t.Log.uncommittedBytes, burst)
	}
	return t.route.hasRoomForOneWay(t.route.oneWay, burst)
}

// drain measures the rate at which a resource completes tickets while it has any.
type drain struct {
	bytes, seconds float64 // decaying sums
	countedAt      time.Duration
}

func (d *drain) complete(now time.Duration, bytes int64) {
	took := (now - d.countedAt).Seconds()
	kept := math.Exp(-took / drainHorizon.Seconds())

	d.bytes = d.bytes*kept + float64(bytes)
	d.seconds = d.seconds*kept + took
	d.countedAt = now
}

// within returns the bytes that the resource has shown to complete in some time.
func (d *drain) within(length time.Duration) int64 {
	return int64(d.bytes * length.Seconds() / max(d.seconds, drainHorizon.Seconds()))
}

// timeFor returns how long some bytes take, up to a limit.
func (d *drain) timeFor(bytes int64, limit time.Duration) time.Duration {
	switch {
	case bytes == 0:
		return 0
	case d.bytes == 0:
		return limit
	}
	return time.Duration(min(float64(bytes)*d.seconds/d.bytes, limit.Seconds()) * float64(time.Second))
}
