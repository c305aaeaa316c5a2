package admission

import (
	"math"
	"time"
)

// drainHorizon is the busy time over which a drain is averaged.
const drainHorizon = time.Second

// drain estimates how long a backlog takes, from the rate at which a resource completes tickets while it has any.
// Unlike a shownRate it can be too high, which only shortens a wait.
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
