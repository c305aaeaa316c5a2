package chaos

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/producers"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

var system = flag.String("system", "", `TestDefaultProducers only measures this system: "kafka", or the commit of a release`)

const (
	// cutOffFor outlasts an election.
	cutOffFor = 4 * time.Second
	// steadyFor is the time of ordinary writes around each fault. kafka-go writes once a second.
	steadyFor = 2 * time.Second
	// lostInRestarts limits what acks=0 loses in three graceful restarts. kafka-go can write one batch of about 33 records to each
	// connection that a stopping broker has closed. Release 0.12, whose leaders never moved, lost 136 records in that way.
	lostInRestarts = 400
)

// producerFault strikes once for each broker.
type producerFault struct {
	name   string
	strike func(t *testing.T, c *defaultCluster, load *producers.Load, id int)
	// requires adds to throughEveryFault.
	requires []producers.Requirement
}

var throughEveryFault = []producers.Requirement{
	producers.LosesNothing(producers.AcksAll), producers.LosesNothing(producers.Acks1), producers.IdempotenceHolds,
}

var producerFaults = []producerFault{
	{
		name:     "move",
		strike:   func(_ *testing.T, _ *defaultCluster, load *producers.Load, _ int) { load.MoveLeaders() },
		requires: []producers.Requirement{producers.RepeatsNothing(producers.Acks1), producers.LosesNothing(producers.Acks0)},
	},
	{
		name: "restart",
		strike: func(t *testing.T, c *defaultCluster, _ *producers.Load, id int) {
			rig.Must(t, c.nodes[id].Stop())
			rig.Must(t, c.nodes[id].Launch())
			time.Sleep(steadyFor) // A client with stale metadata now writes to a follower.
		},
		requires: []producers.Requirement{producers.RepeatsNothing(producers.Acks1), producers.LosesAtMost(lostInRestarts, producers.Acks0)},
	},
	{
		name: "cut-off",
		strike: func(_ *testing.T, c *defaultCluster, _ *producers.Load, id int) {
			eachPeerLink(id, c.net.Cut)
			time.Sleep(cutOffFor)
			eachPeerLink(id, c.net.Heal)
		},
	},
	{
		name: "kill",
		strike: func(t *testing.T, c *defaultCluster, _ *producers.Load, id int) {
			c.nodes[id].Kill()
			time.Sleep(steadyFor)
			rig.Must(t, c.nodes[id].Launch())
		},
	},
}

// TestDefaultProducers runs seven clients with default settings through each fault. docs/develop/failures.md has its results.
func TestDefaultProducers(t *testing.T) {
	programs := producers.Install(t)
	c := newDefaultCluster(t, *system)
	for _, n := range c.nodes {
		rig.Must(t, n.Launch())
	}

	for _, f := range producerFaults {
		if !t.Run(f.name, func(t *testing.T) { f.run(t, c, programs) }) {
			return // A broker may still be down.
		}
	}
}

func (f producerFault) run(t *testing.T, c *defaultCluster, programs producers.Programs) {
	load := programs.Start(t, c.seeds, f.name)
	time.Sleep(steadyFor)
	for _, id := range nodeIDs {
		f.strike(t, c, load, id)
		load.Settle()
		load.CatchUp()
		time.Sleep(steadyFor)
	}

	results := load.Finish()
	t.Logf("\n%s", results)
	for _, wrong := range results.Violations(slices.Concat(throughEveryFault, f.requires)...) {
		if *system == "" {
			t.Error(wrong)
		} else {
			t.Log(wrong)
		}
	}
}
