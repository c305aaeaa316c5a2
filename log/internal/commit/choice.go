package commit

import "time"

const (
	// costWindow is the period over which rounds are averaged.
	costWindow = 250 * time.Millisecond
	// heavyRoundBytes is the average round from which a second copy can cost more than a sync of each segment.
	heavyRoundBytes = 512 << 10
	// Trials are this many windows apart.
	minPatience, maxPatience = 4, 240
	// A trial wins if it costs at most this fraction of the path in use.
	winningRatio = 0.9
	// A trial loses, whatever its cost, below this fraction of the rate of the path in use.
	leastRateRatio = 0.5
	// patiencePerLoss spaces out trials that lose by much, so that they add about 1 % to the cost.
	patiencePerLoss = 200
)

// route is how a round makes medium appends durable.
type route uint8

const (
	viaWAL route = iota
	viaSegments
)

// choice selects the cheaper route by measurement. The cost is the time that the average byte waits for its sync.
// With clients that wait, a lower cost is also a higher rate, unless admission has made the rounds smaller.
//
// Light loads always use the write-ahead log. Under a heavy load the other route gets a trial of two windows now and
// then. The first window after a change does not count, because it pays for what the previous route left behind.
type choice struct {
	narrow bool // see Reading; smaller rounds count as a heavy load too

	start         time.Duration // of the current window, on the monotonic clock
	bytes, rounds int64
	byteSeconds   float64

	chosen   route
	cost     float64 // moving average of the chosen route; 0 if unknown
	rate     float64 // likewise, in bytes per second
	lostAt   float64 // the cost of the last trial, if it lost by that; otherwise 0
	stale    int     // windows in a row against which that trial would have won
	trial    bool
	probe    probe // the first part of a trial
	widest   int   // the most entries of a round since the last trial
	settling bool
	windows  int    // since the last trial
	patience [2]int // windows between trials, by chosen route
}

// observe counts a round that ended at now, and returns the route for the next one.
func (c *choice) observe(now time.Duration, bytes int64, took time.Duration) route {
	c.bytes += bytes
	c.rounds++
	c.byteSeconds += float64(bytes) * took.Seconds()
	if now-c.start >= costWindow {
		c.endWindow(float64(c.bytes) / (now - c.start).Seconds())
		c.start, c.bytes, c.rounds, c.byteSeconds = now, 0, 0, 0
	}
	if c.trial && c.probe.segments == 0 {
		return 1 - c.chosen
	}
	return c.chosen
}

// observeDisk keeps a narrow disk in mind while the segments relieve it, or the load would return to the log.
func (c *choice) observeDisk(narrow bool) { c.narrow = narrow || c.narrow && c.chosen == viaSegments }

// restart returns to the write-ahead log, and forgets what was measured.
func (c *choice) restart(now time.Duration) { *c = choice{start: now, settling: true} }

func (c *choice) endWindow(rate float64) {
	heavy := int64(heavyRoundBytes)
	if c.narrow {
		heavy = largeRoundBytes
	}
	switch cost := c.byteSeconds / float64(max(c.bytes, 1)); {
	case c.bytes < heavy*c.rounds:
		*c = choice{patience: [2]int{viaWAL: max(c.patience[viaWAL]-1, 0), viaSegments: max(c.patience[viaSegments]-1, 0)}}
	case c.probe.segments > 0:
		c.probe.endWindow()
	case c.settling:
		c.settling = false
	case c.trial:
		c.endTrial(cost, rate)
	default:
		if c.cost == 0 {
			c.cost, c.rate = cost, rate
		}
		c.cost += (cost - c.cost) / 4
		c.rate += (rate - c.rate) / 4
		c.windows++
		if c.reviewLoss(cost); c.stale > 0 { // The disk has changed, so older rates say nothing.
			c.rate = rate
		}
		c.trial = c.cost > 0 && (c.windows >= max(c.patience[c.chosen], minPatience) || c.stale >= minPatience)
		c.settling = c.trial
		if c.trial && c.chosen == viaWAL && c.widest > 4*firstProbe {
			c.probe = probe{segments: firstProbe, goal: c.widest}
		}
	}
}

// reviewLoss compares the last trial with a later window, because a load that starts slowly has its first trial before the
// disk is busy. It does not use the moving average, which one stall raises for several windows.
func (c *choice) reviewLoss(cost float64) {
	if c.lostAt > 0 && c.wins(c.lostAt, cost) {
		c.stale++
	} else {
		c.stale = 0
	}
}

// wins reports whether the cost of the other route is better than that of the chosen one.
func (c *choice) wins(other, chosen float64) bool {
	ratio := winningRatio
	if c.narrow { // A trial does not see the log's second write. So the segments win a tie, and the log needs twice the margin.
		ratio = [...]float64{viaWAL: 1, viaSegments: 1 - 2*(1-winningRatio)}[c.chosen]
	}
	return other <= ratio*chosen
}

// endTrial trusts a win of the write-ahead log only briefly, because a trial may end before its first checkpoint.
// For the same reason, the trials from the other route grow rarer whether they win or not.
func (c *choice) endTrial(cost, rate float64) {
	ratio, patience := cost/c.cost, &c.patience[c.chosen]
	*patience = int(min(max(2*float64(max(*patience, minPatience)), patiencePerLoss*(ratio-1)), maxPatience))
	c.trial, c.windows = false, 0
	c.widest = 0
	c.lostAt, c.stale = cost, 0
	if c.settling = !c.wins(cost, c.cost); c.settling {
		return
	}

	c.lostAt = 0
	if c.settling = rate < leastRateRatio*c.rate; !c.settling {
		c.chosen, c.cost, c.rate, c.patience[viaWAL] = 1-c.chosen, cost, rate, 0
	}
}
