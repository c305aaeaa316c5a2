package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestFullDisks runs worlds whose unequal disks fill. TestWorlds repeats a failing world's seed.
func TestFullDisks(t *testing.T) {
	run := tier.Of(t, 8, firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		seed := fullDiskSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount >= 8 && sum.Tolerated == 0 || run.Amount >= 40 && sum.Discards == 0 {
		t.Errorf("no disk had to be freed: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
