package admission

import "time"

// A producer with acks=0 takes a record for sent while it is still in a socket, where it can be reordered or lost. So its
// tickets, which are called one-way, may exceed a window by what that resource has shown to complete in some seconds.
// That only helps with a burst. A flood fills its socket at any bound, so the excess shrinks while one-way tickets wait.
//
// With 2 s on a disk of 10 MB/s, a burst of 20 MB passes. A flood starts 20 MB ahead, and from its fourth second on it
// delays other clients no more than a load with acks=all does.
//
// A ticket that the followers have committed without this disk is safe, and no election waits for it. Such tickets may
// exceed the disk's window by much more, so that one slow volume does not hold back a load that a majority can take.

const (
	// maxOneWayLog keeps a log below the 64 MiB without a commit at which its leader rejects batches.
	maxOneWayLog = 48 << 20
	// minEvidence is the shortest time over which a rate counts, because a throttled volume is much faster for a moment.
	minEvidence = 500 * time.Millisecond
	// A rate counts for one or two times shownFor, and until the next ticket is complete.
	shownFor = 30 * time.Second

	// trailingBursts is how many bursts of committed tickets may wait for the disk. In a cluster that is 12 s, because a
	// shutdown must still sync them.
	trailingBursts = 6
	// stoppingBursts replaces it in a shutdown, which has 7 s to read the sockets, and cannot wait for a long round to end.
	stoppingBursts = 9
	// leastTrailingRate is in bytes per second. A disk that also serves as a follower shows only a part of its rate.
	leastTrailingRate = 2 << 20
	// maxEarned bounds what a steady load adds to that. On a slow volume, the rounds grow until they hold a window of each
	// partition that the broker follows.
	maxEarned = 96 << 20
)

// Burst is the time for which one-way tickets may exceed a window.
type Burst struct {
	Length time.Duration
	// Lasting means that a flood does not shorten it.
	Lasting bool
	// Stopping means that the broker shuts down.
	Stopping bool
	// DiskNeeded means that some partition cannot commit without this disk, so committed tickets must not pile up on it.
	DiskNeeded bool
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
	case !m.disk.hasRoomForOneWay(m.disk.oneWay-m.excused(burst), burst):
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

// excused returns the one-way bytes that do not count in the disk's window, because they are committed.
func (m *Machine) excused(burst time.Duration) int64 {
	if m.burst.DiskNeeded {
		return 0
	}

	length := trailingBursts * burst
	if m.burst.Stopping {
		length = stoppingBursts * m.burst.Length
	}
	return min(m.trailing, m.earned+max(m.disk.shown.within(length), int64(leastTrailingRate*length.Seconds())))
}

// earn lets a load that never waits trail the disk further with each tick. A flood gives that back at half the speed.
func (m *Machine) earn(now time.Duration) {
	step := int64(leastTrailingRate * TickEvery / time.Second)
	switch {
	case m.trailing == 0:
		m.earned = 0
	case m.flood.lasted(now) > 0:
		m.earned = max(m.earned-step/2, 0)
	default:
		m.earned = min(m.earned+step, maxEarned)
	}
}

// shownRate is the highest rate at which a resource has lately completed tickets. Each sample is a run of tickets, from the
// first grant to the last completion, and so a lower bound. Shorter samples would mislead: a sync also writes what is appended
// while it runs, and the next one then ends at once.
type shownRate struct {
	runSince time.Duration
	runBytes int64

	best, earlier float64 // in bytes per second
	bestSince     time.Duration
}

// complete starts another run once the ticket's own delay is a small part of it.
func (s *shownRate) complete(now time.Duration, t *Ticket) {
	if s.runBytes == 0 || now-s.runSince > max(2*minEvidence, 4*(now-t.grantedAt)) {
		s.runSince = t.grantedAt
		s.runBytes = 0
	}
	s.runSince = min(s.runSince, t.grantedAt)
	s.runBytes += t.Size

	if (now - s.bestSince).Abs() > shownFor {
		s.earlier = s.best
		s.best = 0
		s.bestSince = now
	}
	s.best = max(s.best, float64(s.runBytes)/max(now-s.runSince, minEvidence).Seconds())
}

func (s *shownRate) within(length time.Duration) int64 {
	return int64(max(s.best, s.earlier) * length.Seconds())
}
