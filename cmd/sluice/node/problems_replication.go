package node

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	views "github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// replicationProblems returns what this node sees of the other nodes and of the partitions.
func (n *Node) replicationProblems() []health.Problem {
	img, self := n.controller.Image(), n.controller.NodeID()
	seen := views.NewNodeView(img, self, n.broker.Hears, n.controller.Verdict())
	if n.cluster != nil && !n.reachesController() {
		seen.Add("no_controller", "no controller is reachable (metadata changes fail)")
	}
	for t := range img.Topics() {
		if img.Seeding(t) {
			continue
		}
		minISR := t.Settings(n.config).MinInsync
		for i, v := range n.broker.ViewsOf(t) {
			if v.Opening && v.Leader < 0 {
				continue
			}

			p := views.Partition{Name: views.Name{Topic: t.Name, Number: i}, Leader: int32(v.Leader), Replicas: v.Replicas, InSync: v.InSync}
			if slices.Contains(v.Offline, int32(self)) {
				seen.Add("replica_unusable", fmt.Sprintf("broker %d has offline replicas", self), p.String())
			}

			state := host.ReplicaStateOf(img, t, i, n.config, n.engine, self)
			if v.Opening { // Its leader has no verdict before the followers respond.
				state.CaughtUp = v.InSync
			}
			seen.AddPartition(&p, t, minISR, state)
		}
	}
	return seen.Problems
}

func (n *Node) reachesController() bool {
	lead := n.controller.Leadership()
	return lead.Ready || lead.Leader >= 0 && n.cluster.member.Load().Up(lead.Leader)
}
