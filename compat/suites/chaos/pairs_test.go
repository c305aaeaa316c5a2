package chaos

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestTwoReplicas requires partitions with two replicas to accept writes during any fault of one broker, and to lose no
// acknowledged record during any fault at all.
func TestTwoReplicas(t *testing.T) {
	amount := tier.Of(t, 25, seed.OfCommit())
	w := newWorld(t, 3, amount.Seed, history.Options{Writers: 4, Members: 2, Readers: 1, Rate: 100})
	w.sluice("topic", "alter", "lasting", "-c", "min.insync.replicas=1")
	w.sluice("topic", "set-replicas", "lasting", "2", "--wait")
	round := func() silence {
		time.Sleep(2*time.Second - time.Since(w.healed)) // the brokers react to a short fault, such as a full disk, after its end
		w.sluice("cluster", "wait", "--healthy")         // until then, the next fault would be a second failure
		return w.round()
	}
	w.live(time.Duration(amount.Amount)*time.Second, round, func(faults int, longest silence) {
		found := w.finish()
		report(t, found)
		amount.Report(t, "%d faults, %d records acknowledged, %d violations, %s", faults, w.load.Acked(), len(found), longest)
	})
}
