package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// tagReplicas adds the replication state to each partition of a Metadata response, if the request asks for it.
func (b *Broker) tagReplicas(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if !ext.Replicas.Has(&req.UnknownTags) {
		return
	}
	img := b.Controller.Image()
	for _, topic := range resp.Topics {
		t := img.TopicByID(topic.TopicID)
		if t == nil {
			continue
		}
		for n := range min(len(topic.Partitions), len(t.Partitions)) {
			ext.Replicas.Put(&topic.Partitions[n].UnknownTags, b.replicaState(img, t, int32(n)))
		}
	}
}

func (b *Broker) replicaState(img *meta.Image, t *meta.Topic, n int32) ext.ReplicaState {
	eligible, isPair := img.Eligibility(t, n)
	state := ext.ReplicaState{Failover: isPair && t.FailsOver(t.Settings(b.Config)), Intact: true}
	var caughtUp []kafkaproto.NodeID
	if p := b.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: n}); p != nil {
		verdict, leads := p.Replication()
		if leads && p.Alone() { // the engine of a single-node broker does not know its node id
			verdict.CaughtUp = []kafkaproto.NodeID{b.NodeID}
		}
		caughtUp, state.Intact = verdict.CaughtUp, !kafkaproto.IsCorrupt(p.Log().Offline())
		state.SoleVoter = leads && p.VoterCount() == 1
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
