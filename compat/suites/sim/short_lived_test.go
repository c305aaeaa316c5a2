package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestShortLivedProducers runs worlds in which producers pipeline their first batches. TestWorlds repeats a failing world's seed.
func TestShortLivedProducers(t *testing.T) {
	run := tier.Of(t, 6, firstSeed)
	var sum Stats
	for n := range run.Seeds() {
		seed := shortLivedSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}

	if run.Amount > 1 && sum.Overtakers == 0 {
		t.Errorf("no producer pipelined its first batch: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
