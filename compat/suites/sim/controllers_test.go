package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestDedicatedControllers runs worlds with random faults and three dedicated controllers. TestWorlds repeats a failing
// world's seed.
func TestDedicatedControllers(t *testing.T) {
	run := tier.Of(t, 3, firstSeed)
	var sum Stats
	for n := range run.Seeds() {
		seed := controllerSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount > 1 && sum.Acked == 0 {
		t.Error("no write was acknowledged")
	}
	run.Report(t, "%+v", sum)
}
