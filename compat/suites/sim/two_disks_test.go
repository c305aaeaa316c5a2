package sim

import (
	"fmt"
	"testing"
	"testing/cryptotest"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestTwoDisks runs worlds of every mood at the newest feature level. Every fourth loses a write-ahead log, and then other state.
func TestTwoDisks(t *testing.T) {
	run := tier.Of(t, uint64(len(Moods)), firstSeed)
	Verbose = run.Amount == 1
	var sum Stats
	for n := range run.Seeds() {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			period := 4 * uint64(feature.Newest())
			seed := (twoDiskSeeds/period+n/4+2)*period - 4 + n%4
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			if n%4 == n/4%4 {
				w.loseState(missingWAL, stateLosses[n/4%uint64(len(stateLosses))])
				w.Run(0)
			} else {
				w.Run(steps)
			}
			sum.Add(w.Stats)
		})
	}
	if run.Amount > 1 && min(sum.Acked, sum.WALCommits) == 0 {
		t.Errorf("a workload made no progress: %+v", sum)
	}
	run.Report(t, "%+v", sum)
}
