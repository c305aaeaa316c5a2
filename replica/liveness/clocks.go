package liveness

import (
	"math"
	"time"
)

const (
	// clockWindow is how long the heartbeats must show an earlier time before it counts, at least.
	clockWindow = 2 * time.Second
	// maxWallMs keeps a reported time within the range of a time.Duration.
	maxWallMs = math.MaxInt64 / int64(time.Millisecond)
)

// peerClock estimates a peer's wall clock, as its lead over this broker's uptime. A slow link or a paused process makes
// a heartbeat show too early a time, never too late a one, so the estimate is the maximum of the last two windows.
type peerClock struct {
	reports           bool // false before the first heartbeat
	current, previous int64
	windowEnds        time.Time // zero before the first heartbeat of an incarnation
}

func (c *peerClock) note(now time.Time, leadMs int64) {
	switch {
	case c.windowEnds.IsZero():
		c.previous, c.current, c.windowEnds = leadMs, leadMs, now.Add(clockWindow)
	case now.Before(c.windowEnds):
		c.current = max(c.current, leadMs)
	default:
		c.previous, c.current, c.windowEnds = c.current, leadMs, now.Add(clockWindow)
	}
}

func (m *Machine) noteClock(now time.Time, p *peer, beat *frame) {
	p.clock.reports = true
	p.clock.note(now, beat.wallMs-m.uptimeMs(now))
}

func (m *Machine) uptimeMs(now time.Time) int64 { return now.Sub(m.began).Milliseconds() }

// Clocks returns the present wall times of the peers that are alive, in milliseconds since 1970. They
// are incomplete until a majority is alive or clients are admitted, and if there are none although some are expected.
func (m *Machine) Clocks(now time.Time) (times []int64, complete bool) {
	expected := false
	for _, p := range m.members {
		expected = expected || p.clock.reports || p.connected
		if p.alive() {
			times = append(times, m.uptimeMs(now)+max(p.clock.current, p.clock.previous))
		}
	}
	if len(times) == 0 {
		return nil, m.admitted && !expected
	}
	return times, m.admitted || 2*(len(times)+1) > len(m.members)+1
}
