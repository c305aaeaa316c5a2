package assembly

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// startForwarding gives the API its forward.Service. That is no feature, because features stop before the clients'
// connections do.
func (b *Broker) startForwarding() {
	now := b.o.Clock.Steady()
	for t := range b.Controller.Image().Topics() {
		for n, p := range t.Partitions {
			if slices.Contains(p.Nodes(), b.API.NodeID) {
				b.tenures.Assume(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}, now)
			}
		}
	}
	b.Controller.Subscribe(b.forgetTenures)

	b.API.Forwarder = forward.New(forward.Options{
		Clock: b.o.Clock, Peers: b.Peers, Tenures: b.tenures, Tasks: task.NewGroup(b.o.Clock, b.o.scheduler()),
		Leader: b.Peers.Leader, Open: b.API.OpenForwarded,
	})
}

func (b *Broker) forgetTenures(old, img *meta.Image) {
	for _, c := range meta.TopicChanges(old, img) {
		if c.New == nil {
			b.tenures.Forget(c.Old.ID, len(c.Old.Partitions))
		}
	}
}
