package sim

import (
	"time"

	"github.com/sluicelog/sluice/replica/transport"
)

// distantSeeds is the first seed of the worlds whose brokers are far apart.
const distantSeeds = 20 * pairSeeds

// layouts are the round trips between any two brokers, and between the first broker and the others. Their number has no
// divisor in common with that of the Moods, so the seeds give each mood each layout.
var layouts = []struct{ between, toFirst time.Duration }{
	{between: 30 * time.Millisecond},
	{between: 150 * time.Millisecond},
	{between: 2 * time.Millisecond, toFirst: 150 * time.Millisecond},
	{between: 2 * time.Millisecond},
}

func (w *World) isDistant() bool { return w.seed/pairSeeds == distantSeeds/pairSeeds }

// distance returns the time that a packet travels even without a fault.
func (w *World) distance(p transport.Packet) time.Duration {
	if !w.isDistant() {
		return 0
	}

	layout := layouts[w.seed%uint64(len(layouts))]
	if p.From == 1 || p.To == 1 {
		return max(layout.between, layout.toFirst) / 2
	}
	return layout.between / 2
}

// longestRoundTrip is 0 unless the world is distant.
func (w *World) longestRoundTrip() time.Duration { return 2 * w.distance(transport.Packet{From: 1}) }
