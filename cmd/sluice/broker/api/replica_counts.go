package api

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) replicaCounts(r *Request, _ calls.Empty) calls.Counts {
	counts := calls.Counts{}
	img := b.Controller.Image()
	for t := range img.Topics() {
		hidden := !r.permits(acl.Describe, acl.Topic(t.Name))
		for _, p := range t.Partitions {
			for _, replica := range p.Replicas {
				c := counts[int32(replica.Node)]
				c.Replicas++
				if hidden {
					c.Hidden++
				} else if img.Seeding(t) {
					c.Restoring = t.Name
				}
				counts[int32(replica.Node)] = c
			}
		}
	}
	return counts
}

func (b *Broker) retiredBrokers(*Request, calls.Empty) (retired []int32) {
	img := b.Controller.Image()
	for _, n := range img.Brokers() {
		if n.Draining && n.ID != b.NodeID && !b.hears(n.ID) && !hasReplicaOn(img, n.ID) {
			retired = append(retired, int32(n.ID))
		}
	}
	return retired
}

func hasReplicaOn(img *meta.Image, node kafkaproto.NodeID) bool {
	for t := range img.Topics() {
		for i := range t.Partitions {
			if _, found := t.Partitions[i].ReplicaOn(node); found {
				return true
			}
		}
	}
	return false
}
