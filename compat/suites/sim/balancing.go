package sim

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

const balancerKey = "sluice.balancer.enable"

// assignment identifies a set of brokers.
func assignment(nodes []kafkaproto.NodeID) string {
	return fmt.Sprint(slices.Sorted(slices.Values(nodes)))
}

// noteAssignments counts the assignments in the newest metadata that no simulated operator requested.
func (w *World) noteAssignments() {
	for _, p := range w.parts {
		if nodes, _ := w.on(p); nodes != nil && !slices.Contains(p.assignments, assignment(nodes)) {
			w.note("the balancer moves %s to %v", p.tp, nodes)
			p.assignments, p.reassigned = append(p.assignments, assignment(nodes)), true
			w.Stats.Balanced++
		}
	}
}

// stopBalancing disables automatic reassignments in a healed world, because the final checks need replicas that stay in
// place. The balancer still fences brokers.
func (w *World) stopBalancing() {
	enabled := func(b *Broker) bool { return b.image.BrokerConfig("")[balancerKey] == "" }
	for try := 0; w.balancing; try++ {
		if try == 3 {
			w.fail("heals", "the balancer cannot be disabled\n%s", w.state())
		}
		w.command(w.brokers[0], meta.AlterConfigs{Resources: []meta.AlterResource{{
			Type: meta.ResourceBroker, Ops: []meta.AlterOp{{Name: balancerKey, Value: new("false")}},
		}}}, "disable the balancer")
		w.balancing = !w.await(func() bool { return !slices.ContainsFunc(w.brokers, enabled) })
	}
}
