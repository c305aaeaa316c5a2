package commit

import "time"

const (
	// firstProbe is the number of segments that a probe syncs in its first round.
	firstProbe = 8
	// A probe fails at a round that takes slowProbe, and twice as long as those before the probe.
	slowProbe = 150 * time.Millisecond
)

// probe precedes a trial of the segments if rounds cover many partitions. On a disk with few operations per second, the
// first round of that trial would take seconds. The probe doubles the segments from round to round, and stops in time.
type probe struct {
	segments int  // for the next round; 0 outside a probe
	goal     int  // the entries of the widest recent round
	advanced bool // in the current window
}

// Diverts reports whether a medium append must sync its segment although the write-ahead log could take it.
func (p *Plan) Diverts() bool {
	if p.diverted >= p.probe {
		return false
	}

	p.diverted++
	return true
}

// observeWidth takes a round before observe does.
func (c *choice) observeWidth(now time.Duration, p *Plan, took time.Duration) {
	c.widest = max(c.widest, p.Logged)

	switch {
	case c.probe.segments == 0:
	case took > slowProbe && took.Seconds() > 2*c.cost:
		c.probe = probe{}
		c.endTrial(took.Seconds(), 0)
	case 2*p.diverted > c.probe.goal: // A round that fills the last step may be rare.
		c.probe = probe{}
		c.start = now // The trial gets a whole window to settle.
	case p.diverted == c.probe.segments:
		c.probe.segments *= 2
		c.probe.advanced = true
	}
}

// endWindow ends a probe whose rounds have too few medium appends to advance it.
func (p *probe) endWindow() {
	if !p.advanced {
		p.segments = 0
	}
	p.advanced = false
}
