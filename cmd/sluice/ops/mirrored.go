package ops

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// MirrorOf returns the mirror that writes a topic, which makes it read-only. It returns "" if there is none, or if the client
// may not describe mirrors.
func (c *Client) MirrorOf(ctx context.Context, topic string) string {
	cluster, err := calls.DescribeCluster(ctx, c, calls.WithOperations)
	if err != nil || cluster.ClusterAuthorizedOperations&(1<<acl.Describe) == 0 { // The broker would audit the denial.
		return ""
	}

	all, _ := mirrors.List(ctx, c) // The broker still rejects a write.
	for _, listed := range all {
		if listed.PartitionCount == 0 {
			continue
		}
		m, _ := mirrors.Get(ctx, c, listed.Name)
		if slices.ContainsFunc(m.Partitions, func(p mirrors.Partition) bool { return p.Topic == topic }) {
			return listed.Name
		}
	}
	return ""
}
