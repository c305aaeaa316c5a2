package combination

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestPlantedFaults removes and restores records on a real broker without telling the ledger, which must notice each.
func TestPlantedFaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// No rule excuses a record of a topic without limits, and no transaction can hang in it.
		plain := func(t topic) bool { return t.rules() == topic{}.rules() && !t.transactional }
		seed := uint64(1)
		for !slices.ContainsFunc(drawPlan(seed).topics, plain) {
			seed++
		}
		w := newWorld(t, seed, drawPlan(seed).withoutTiering(), 1) // the old backup would name objects that are deleted
		i := slices.IndexFunc(w.topics, plain)
		first, second := partition{w.topics[i].name, 0}, partition{w.topics[i].name, 1}
		finds := func(found []violation, want fault, text string) {
			t.Helper()
			if !slices.ContainsFunc(found, func(v violation) bool { return v.fault == want && strings.Contains(v.detail, text) }) {
				t.Fatalf("want the fault %s with %q, got %.2000s", want, text, fmt.Sprint(found))
			}
		}
		w.underLoad(func() {
			w.awaitWrites(30)
			w.Poll("three segments", func() bool { return len(w.Files(1, second.String()+"/*.log")) > 3 })
		})
		w.require(w.audit())

		w.Stop()
		restore := w.BackUp(w.Path(1))
		w.Start()
		w.unprotected(w.topics[i], fmt.Sprintf("topic trim %s -p 0 --to end --yes", first.topic))
		finds(w.audit(), missing, first.String())
		w.ledger.trim(first, 1<<62)
		w.require(w.audit())

		// An old backup undoes the trim, and a segment disappears. The ledger does not get the list of sluice recover.
		w.Stop()
		restore()
		for _, name := range w.segments(1, second)[1:] {
			w.Must(os.Remove(name))
		}
		w.recover([]int{1}, nil)
		w.Start()
		found := w.audit()
		finds(found, returned, first.String())
		finds(found, missing, second.String())

		// A seek skips jobs, and acked retention deletes them.
		producers := w.startProducers()
		w.awaitWrites(30)
		producers.stop()
		g := w.groups[0]
		w.Await("", "group seek "+g.name+" --share --to end --topic "+g.topic)
		finds(w.drainQueues(), queued, "retained: group "+g.name)
	})
}
