package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

// tagReplicas adds the replication state to each partition of a Metadata response, if the request asks for it.
func (b *Broker) tagReplicas(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	if !calls.Replicas.Has(&req.UnknownTags) {
		return
	}
	if self := int32(b.NodeID); calls.Brief.Has(&req.UnknownTags) {
		calls.Brief.Put(&resp.UnknownTags, calls.DigestOf(resp))
		for i, t := range resp.Topics {
			resp.Topics[i].Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader >= 0 && !slices.Contains(p.Replicas, self)
			})
		}
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return len(t.Partitions) == 0 })
	}
	img := b.Controller.Image()
	for _, topic := range resp.Topics {
		t := img.TopicByID(topic.TopicID)
		if t == nil {
			continue
		}
		for i, p := range topic.Partitions {
			if int(p.Partition) < len(t.Partitions) {
				calls.Replicas.Put(&topic.Partitions[i].UnknownTags, host.ReplicaStateOf(img, t, p.Partition, b.Config, b.Engine, b.NodeID))
			}
		}
	}
}
