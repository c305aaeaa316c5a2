package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestTiering runs worlds with a faulty object store. TestWorlds repeats a failing world's seed.
func TestTiering(t *testing.T) {
	run := tier.Of(t, uint64(len(Moods)), firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		seed := tieredSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum.Add(live(t, seed).Stats) })
	}
	if run.Amount >= uint64(len(Moods)) && min(sum.Manifests, sum.Backups, sum.DeletedObjects, sum.LateRequests, sum.CorruptReads, sum.ColdFetches) == 0 {
		t.Errorf("object storage made no progress: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
