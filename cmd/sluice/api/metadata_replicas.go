package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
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
			ext.Replicas.Put(&topic.Partitions[n].UnknownTags, ext.ReplicaStateOf(img, t, int32(n), b.Config, b.Engine, b.NodeID))
		}
	}
}
