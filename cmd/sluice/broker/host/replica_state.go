package host

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// ReplicaStateOf returns what the node self knows of partition n of a topic.
func ReplicaStateOf(img *meta.Image, t *meta.Topic, n int32, settings *config.Resolver, e *engine.Engine, self kafkaproto.NodeID) calls.ReplicaState {
	eligible, isPair := img.Eligibility(t, n)
	state := calls.ReplicaState{Failover: isPair && t.FailsOver(t.Settings(settings)), Intact: true}
	state.Grows = settings.Broker().Balancer.Enabled && img.Grows(t, settings.Static())
	var caughtUp []kafkaproto.NodeID
	if p := e.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: n}); p != nil {
		verdict, leads := p.Replication()
		if leads && p.Alone() { // the engine of a single-node broker does not know its node id
			verdict.CaughtUp = []kafkaproto.NodeID{self}
		}
		caughtUp, state.Intact = verdict.CaughtUp, !kafkaproto.IsCorrupt(p.Log().Offline())
		state.SoleVoter = leads && p.VoterCount() == 1
	} else if slices.Contains(t.Partitions[n].Nodes(), self) {
		state.FileLimit = e.AtMaxLogs()
	}
	for _, r := range t.Partitions[n].Replicas {
		if r.Lost {
			state.Lost = append(state.Lost, int32(r.Node))
		} else if r.State == meta.ReplicaHealing {
			state.Rebuilding = append(state.Rebuilding, int32(r.Node))
		}
		if slices.Contains(eligible.Replicas, r.ID) {
			state.Eligible = append(state.Eligible, int32(r.Node))
		}
		if slices.Contains(caughtUp, r.Node) {
			state.CaughtUp = append(state.CaughtUp, int32(r.Node))
		}
	}
	return state
}
