package upgrade

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/producers"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// steadyFor is the time of ordinary writes after each step. kafka-go writes once a second.
const steadyFor = 2 * time.Second

// TestDefaultProducersThroughUpgrade runs seven clients with default settings through a rolling upgrade from the latest release.
func TestDefaultProducersThroughUpgrade(t *testing.T) {
	t.Parallel()
	programs := producers.Install(t)
	previous := release(t, len(released(t)))
	f := &fleet{site.New(t, 3, cluster.Options{Binary: previous})}
	f.startAll()

	load := programs.Start(t, f.Seeds(), "upgrade")
	for _, b := range f.Brokers {
		time.Sleep(steadyFor)
		f.replace(b, cluster.Binary(t), false)
		load.Settle()
	}
	f.finalizeFrom(levelOf(t, previous))

	// Release 0.13 acknowledges acks=1 before the commit, and no broker forwards acks=0 below level 14.
	requireOf(t, "the upgrade", load.Finish(), producers.LosesNothing(producers.AcksAll), producers.IdempotenceHolds)

	// The new level needs no further restart. The producers are new, because kafka-go may still hold a closed connection.
	load = programs.Start(t, f.Seeds(), "finalized")
	time.Sleep(steadyFor)
	load.MoveLeaders()
	time.Sleep(steadyFor)
	requireOf(t, "a move at the new level", load.Finish(),
		producers.LosesNothing(producers.AcksAll), producers.LosesNothing(producers.Acks1), producers.LosesNothing(producers.Acks0),
		producers.RepeatsNothing(producers.Acks1), producers.IdempotenceHolds)
}

func requireOf(t *testing.T, step string, results producers.Results, requirements ...producers.Requirement) {
	t.Helper()
	t.Logf("%s:\n%s", step, results)
	for _, wrong := range results.Violations(requirements...) {
		t.Errorf("in %s, %s", step, wrong)
	}
}
