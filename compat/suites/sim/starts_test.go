package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestStartsOfGroups runs worlds in which groups read an empty partition. TestWorlds repeats a failing world's seed.
func TestStartsOfGroups(t *testing.T) {
	run := tier.Of(t, 6, firstSeed)
	var sum Stats
	for n := range run.Seeds() {
		seed := startSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	run.Report(t, "%+v", sum)
}
