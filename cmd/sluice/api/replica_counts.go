package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/controller/acl"
)

// tagReplicaCounts adds each broker's number of replicas to a DescribeCluster response, if the request asks for them.
// The same permission already shows a running broker's replicas in DescribeLogDirs.
func (b *Broker) tagReplicaCounts(r *Request, request, response *kmsg.Tags) {
	if !ext.ReplicaCounts.Has(request) || !r.permits(acl.Describe, acl.Cluster()) {
		return
	}
	counts := ext.Counts{}
	for t := range b.Controller.Image().Topics() {
		hidden := !r.permits(acl.Describe, acl.Topic(t.Name))
		for _, p := range t.Partitions {
			for _, replica := range p.Replicas {
				c := counts[int32(replica.Node)]
				c.Replicas++
				if hidden {
					c.Hidden++
				}
				counts[int32(replica.Node)] = c
			}
		}
	}
	ext.ReplicaCounts.Put(response, counts)
}
