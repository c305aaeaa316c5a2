package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestDistantBrokers runs worlds with random faults in each layout. TestWorlds repeats a failing world's seed.
func TestDistantBrokers(t *testing.T) {
	run := tier.Of(t, 2*uint64(len(layouts)), firstSeed)
	var sum Stats
	for n := range run.Seeds() {
		seed := distantSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount > 1 && sum.Acked == 0 {
		t.Error("no write was acknowledged")
	}
	run.Report(t, "%+v", sum)
}
