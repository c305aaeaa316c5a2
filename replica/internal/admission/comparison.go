package admission

import "time"

const (
	// compareAfter is how long a disk must trail the followers before it is compared with them. One sync may take that long.
	compareAfter = 5 * time.Second
	compareFor   = time.Second
	// slowFactor is how many times faster than this disk a route must be.
	slowFactor = 3
)

// comparison finds out whether this disk is much slower than those of the followers. Delays cannot tell: a throttled
// volume just below its limit has none, and an equal one at its limit has a queue. So one route is let past the disk's
// window for a moment, and what it commits is compared with all that the disk has synced in an equal time.
type comparison struct {
	tickedAt time.Duration
	appended int64 // Observation.Appended of the last tick
	synced   int64 // the part of it that is known to be synced

	trailing   time.Duration // for how much longer the disk has trailed than not
	since      time.Duration // when that began
	syncedThen int64

	route   *window // nil unless a comparison runs
	until   time.Duration
	lacking int64 // what the route has yet to commit
	retryAt time.Duration

	slow bool
}

// FoundDiskSlow reports whether a route has proved to be much faster than this disk since the last call.
func (m *Machine) FoundDiskSlow() bool {
	slow := m.comparison.slow
	m.comparison.slow = false
	return slow
}

// compare starts and ends comparisons. One that fails leaves the disk a backlog, so they get rarer while a load lasts.
func (m *Machine) compare(now time.Duration, appended int64) {
	c := &m.comparison
	if now-c.tickedAt > loadGap {
		*c = comparison{synced: appended}
	}
	c.tickedAt = now
	c.appended = appended

	if c.route != nil && now >= c.until {
		c.route = nil
		c.retryAt = now + min(now-m.loadSince, forgetAfter)
	}

	route := m.heldBackRoute()
	if route == nil {
		c.trailing = max(c.trailing-TickEvery, 0)
		return
	}

	if c.trailing == 0 {
		c.since = now
		c.syncedThen = c.synced
	}
	c.trailing += TickEvery
	if c.trailing < compareAfter+m.goal(now, m.disk) {
		return
	}

	c.trailing = 0
	if now >= c.retryAt {
		rate := float64(c.synced-c.syncedThen) / (now - c.since).Seconds()
		c.route = route
		c.until = now + compareFor
		c.lacking = int64(slowFactor * rate * compareFor.Seconds())
	}
}

// heldBackRoute returns a route whose writers wait for a disk that mostly holds committed bytes, or nil.
func (m *Machine) heldBackRoute() *window {
	var uncommitted int64
	for _, w := range m.routes {
		uncommitted += w.used
	}
	if slowFactor*uncommitted >= m.disk.used || m.queue.isEmpty() || m.disk.hasRoom() {
		return nil
	}

	t := m.queue.first(func(t *Ticket) bool { return t.route != nil && !t.Log.isolated })
	if t == nil {
		return nil
	}
	return t.route
}

// covers reports whether a ticket's route is being compared.
func (c *comparison) covers(now time.Duration, t *Ticket) bool {
	return c.route != nil && t.route == c.route && now < c.until
}

func (c *comparison) noteCommitted(now time.Duration, t *Ticket) {
	if !c.covers(now, t) {
		return
	}

	c.lacking -= t.Size
	if c.lacking <= 0 {
		c.route = nil
		c.slow = true
	}
}
