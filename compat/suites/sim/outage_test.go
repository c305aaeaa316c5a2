package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestOutages requires progress during one lasting fault. TestWorlds repeats a failing world's seed.
func TestOutages(t *testing.T) {
	run := tier.Of(t, 2*uint64(len(outages)), firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		seed := outageSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount >= 10 && sum.Tolerated == 0 {
		t.Errorf("no partition had to make progress: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
