package sim

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestPauses runs worlds with short pauses and a restart of all brokers. TestWorlds repeats a failing world's seed.
func TestPauses(t *testing.T) {
	run := tier.Of(t, 8, firstSeed)
	checked := map[string]int{}
	for n := range run.Seeds() {
		seed := pauseSeeds + n%pairSeeds
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for key, count := range live(t, seed).names.checked {
				checked[key.Name()] += count
			}
		})
	}

	for _, key := range []kmsg.Key{
		kmsg.Metadata, kmsg.DescribeTopicPartitions, kmsg.Produce, kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.FindCoordinator,
	} {
		if checked[key.Name()] == 0 {
			t.Errorf("no %s response named a leader", key.Name())
		}
	}
	run.Report(t, "named leaders: %v", checked)
}
