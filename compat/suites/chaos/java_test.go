package chaos

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestJava runs applications on Kafka's Java client through the faults, with many moves of leaders before each.
// java/Workload.java lists the only exceptions that they may get.
func TestJava(t *testing.T) {
	amount := tier.Of(t, 40, seed.OfCommit())
	classes := compileJava(t)
	w := newWorld(t, 3, amount.Seed, history.Options{Writers: 1, Members: 1, Rate: 50})
	java := startJava(t, classes, w.seeds, amount.Seed)
	w.began = time.Now()

	moves := 0
	round := func() silence {
		moves += w.moveLeaders(5 * time.Second)
		return w.round()
	}
	w.live(time.Duration(amount.Amount)*time.Second, round, func(faults int, longest silence) {
		h := java.finish()
		found := append(h.check(), w.finish()...)
		report(t, found)
		for _, failure := range h.failures[:min(20, len(h.failures))] {
			t.Error(failure)
		}

		if moves == 0 {
			t.Error("no leader was moved")
		}
		for _, kind := range []string{"acked", "committed", "group-offset", "txn-committed", "txn-aborted", "txn-read"} {
			if h.counts[kind] == 0 {
				t.Errorf("the history has no event of the kind %q", kind)
			}
		}
		amount.Report(t, "%d faults, %d moves of leaders, %d records acknowledged, %d transactions committed, %d aborted, %d failures, %d violations, %s",
			faults, moves, h.counts["acked"], h.counts["txn-committed"], h.counts["txn-aborted"], len(h.failures), len(found), longest)
	})
}
