package commit

import (
	"testing"
	"time"
)

// wideRounds runs rounds of 500 medium appends for a minute, on a disk with the given time for an append on each route.
func wideRounds(c *choice, logged, synced time.Duration) (longest time.Duration) {
	const appends = 500
	r := viaWAL
	for now := time.Duration(0); now < time.Minute; {
		p := Plan{probe: c.probe.segments}
		var took time.Duration
		for range appends {
			if r == viaSegments || p.Diverts() {
				took += synced
			} else {
				took += logged
				p.Logged++
			}
		}

		now += took
		longest = max(longest, took)
		c.observeWidth(now, &p, took)
		r = c.observe(now, appends*8<<10, took)
	}
	return longest
}

func TestProbeSparesASlowDiskTheTrial(t *testing.T) {
	var c choice
	if longest := wideRounds(&c, 100*time.Microsecond, 3*time.Millisecond); longest > 2*slowProbe || c.chosen != viaWAL {
		t.Errorf("route %d, and a round of %v", c.chosen, longest)
	}
}

func TestProbeLetsCheaperSegmentsWin(t *testing.T) {
	var c choice
	wideRounds(&c, 400*time.Microsecond, 200*time.Microsecond)
	if c.chosen != viaSegments {
		t.Error("the write-ahead log is still in use")
	}
}
