package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// tagReplicaCounts adds each broker's number of replicas to a DescribeCluster response, if the request asks for them.
// The same permission already shows a running broker's replicas in DescribeLogDirs.
func (b *Broker) tagReplicaCounts(r *Request, request, response *kmsg.Tags) {
	if !calls.ReplicaCounts.Has(request) || !r.permits(acl.Describe, acl.Cluster()) {
		return
	}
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
	calls.ReplicaCounts.Put(response, counts)
}

// tagRetired adds the brokers that need not come back to a DescribeCluster response, if the request asks for them.
func (b *Broker) tagRetired(request, response *kmsg.Tags) {
	if !calls.Retired.Has(request) {
		return
	}
	img := b.Controller.Image()
	var retired []int32
	for _, n := range img.Brokers() {
		if n.Draining && n.ID != b.NodeID && !b.hears(n.ID) && !hasReplicaOn(img, n.ID) {
			retired = append(retired, int32(n.ID))
		}
	}
	calls.Retired.Put(response, retired)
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
