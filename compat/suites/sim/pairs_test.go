package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestTwoReplicas runs worlds in which most partitions have two replicas. TestWorlds repeats a failing world's seed.
func TestTwoReplicas(t *testing.T) {
	run := tier.Of(t, 2*uint64(len(Moods)), firstSeed)
	var sum Stats
	for n := range run.Seeds() {
		seed := pairSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount >= 10 && sum.SingleCopy == 0 {
		t.Errorf("no partition continued on one replica: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
