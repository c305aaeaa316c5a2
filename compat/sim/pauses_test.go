package sim

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestPauses runs worlds with short pauses and a restart of all brokers. TestWorlds repeats a failing world's seed.
func TestPauses(t *testing.T) {
	run := tier.Of(t, 8, firstSeed)
	checked := 0
	for n := range run.Seeds() {
		seed := pauseSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checked += live(t, seed).names.checked })
	}
	if checked == 0 {
		t.Error("no response named a leader")
	}
	run.Report(t, "%d named leaders", checked)
}
