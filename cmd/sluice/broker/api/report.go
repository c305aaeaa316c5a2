package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// serveReport responds to a DescribeCluster request that has calls.Report, and reports whether it has.
func (b *Broker) serveReport(r *Request, tags *kmsg.Tags) bool {
	const maxQueryBytes = 16
	if b.Node == nil || calls.Report.Size(tags) > maxQueryBytes {
		return false
	}
	node, err := calls.Report.Query(tags)
	if err != nil {
		return false
	}
	if err := cmp.Or(b.checkAnonymous(r), r.check(acl.Alter, acl.Cluster()), r.check(acl.DescribeConfigs, acl.Cluster())); err != nil {
		r.Respond(r.rejection(err))
		return true
	}
	b.spawn(func() {
		report, err := b.Node.Report(connContext{context.Background(), r.Conn}, kafkaproto.NodeID(node))
		if err != nil {
			report.Missing = []string{err.Error()}
		}
		resp := kmsg.NewPtrDescribeClusterResponse()
		resp.ClusterAuthorizedOperations = notAsked
		calls.Report.Put(&resp.UnknownTags, report)
		r.Respond(resp)
	})
	return true
}
