package node

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// replicationProblems returns what this node sees of the other nodes and of the partitions. sluice cluster health derives
// the same kinds from the views of all brokers, which it needs to choose a remedy.
func (n *Node) replicationProblems() (all []host.Problem) {
	add := func(kind, text string, partitions ...string) {
		all = append(all, host.Problem{Kind: kind, Severity: host.Error, Text: text, Topics: partitions, Remedy: "run sluice cluster health"})
	}
	img := n.controller.Image()
	for _, o := range img.Nodes() {
		switch {
		case n.cluster == nil || !o.Fenced && n.broker.Hears(o.ID):
		case o.IsBroker():
			add("broker_fenced", fmt.Sprintf("broker %d is down or fenced", o.ID))
		default:
			add("controller_down", fmt.Sprintf("controller %d is down", o.ID))
		}
	}
	if n.cluster != nil && !n.reachesController() {
		add("no_controller", "no controller is reachable (metadata changes fail)")
	}
	for t := range img.Topics() {
		for i := range t.Partitions {
			if kind, text := n.partitionProblem(t, int32(i)); kind != "" {
				add(kind, text, fmt.Sprintf("%s/%d", t.Name, i))
			}
		}
	}
	return all
}

func (n *Node) reachesController() bool {
	lead := n.controller.Leadership()
	return lead.Ready || lead.Leader >= 0 && n.cluster.member.Load().Up(lead.Leader)
}

// partitionProblem returns the worst problem of a partition. Every node reports one without a leader, whose
// replicas may all be down.
func (n *Node) partitionProblem(t *meta.Topic, number int32) (kind, text string) {
	self, part := n.controller.NodeID(), &t.Partitions[number]
	v, wanted := n.broker.View(t, number), 0
	for _, id := range v.Replicas {
		if r, _ := part.ReplicaOn(kafkaproto.NodeID(id)); r.State != meta.ReplicaAdding {
			wanted++
		}
	}
	switch {
	case slices.Contains(v.Offline, int32(self)):
		return "replica_unusable", fmt.Sprintf("broker %d has offline replicas", self)
	case v.Leader < 0:
		return "leaderless", "partitions are offline (no reachable leader)"
	case v.Leader != self:
	case !t.Internal && len(v.InSync) < min(t.Settings(n.config).MinInsync, wanted):
		return "under_min_isr", "partitions are below min.insync.replicas (acks=all writes fail)"
	case len(v.InSync) < wanted:
		return "under_replicated", "partitions are under-replicated"
	}
	return "", ""
}
