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

// A probe syncs its segments one by one, which costs more than either route, so it must not wait for an unusually wide round.
func TestProbeEndsAtHalfOfTheWidestRound(t *testing.T) {
	for widest := 4*firstProbe + 1; widest < 600; widest++ {
		for _, appends := range []int{widest / 2, widest/2 + 1} {
			c := choice{trial: true, probe: probe{segments: firstProbe, goal: widest}}
			for range 7 {
				p := Plan{probe: c.probe.segments}
				for range appends {
					p.Diverts()
				}
				c.observeWidth(0, &p, time.Millisecond)
			}

			if ended := c.probe.segments == 0; ended != (appends > widest/2) || !c.trial {
				t.Fatalf("rounds of %d appends after one of %d: %+v", appends, widest, c)
			}
		}
	}
}
