package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// listPartitionReassignments answers key 46, version 0: the partitions that are on their way to other
// brokers, all of them or those asked for; others are left out. ACL: Describe Cluster.
func (b *Broker) listPartitionReassignments(r *Request) {
	req := r.Body.(*kmsg.ListPartitionReassignmentsRequest)
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	img := b.Controller.Image()
	if req.Topics == nil {
		for t := range img.Topics() {
			resp.Topics = appendReassigning(resp.Topics, t, numbers(len(t.Partitions)))
		}
	}
	for _, asked := range withoutRepeats(req.Topics, func(t *kmsg.ListPartitionReassignmentsRequestTopic) string {
		return t.Topic
	}) {
		if t := img.Topic(asked.Topic); t != nil {
			slices.Sort(asked.Partitions)
			resp.Topics = appendReassigning(resp.Topics, t, slices.Compact(asked.Partitions))
		}
	}
	if b.Node != nil && calls.Copies.Has(&req.UnknownTags) {
		// As in Kafka, Describe on the cluster reveals the topics of reassignments. It does not reveal those of rebuilds.
		report := b.Node.Copies()
		report.Copies = slices.DeleteFunc(slices.Clone(report.Copies), func(c calls.Copy) bool {
			return c.Rebuild && !r.permits(acl.Describe, acl.Topic(c.Topic))
		})
		calls.Copies.Put(&resp.UnknownTags, report)
	}
	r.Respond(resp)
}

// appendReassigning adds a topic with those of its partitions that move, if there are any.
func appendReassigning(
	to []kmsg.ListPartitionReassignmentsResponseTopic, t *meta.Topic, partitions []int32,
) []kmsg.ListPartitionReassignmentsResponseTopic {
	rt := kmsg.NewListPartitionReassignmentsResponseTopic()
	rt.Topic = t.Name
	for _, n := range partitions {
		if n < 0 || int(n) >= len(t.Partitions) || !t.Partitions[n].Reassigning() {
			continue
		}
		p := t.Partitions[n]
		rp := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		rp.Partition, rp.Replicas = n, int32s(p.Nodes())
		rp.AddingReplicas, rp.RemovingReplicas = int32s(p.Adding()), int32s(p.Removing())
		slices.Sort(rp.AddingReplicas) // as Kafka has them
		slices.Sort(rp.RemovingReplicas)
		rt.Partitions = append(rt.Partitions, rp)
	}
	if len(rt.Partitions) == 0 {
		return to
	}
	return append(to, rt)
}

func int32s(nodes []kafkaproto.NodeID) []int32 {
	all := make([]int32, len(nodes))
	for i, n := range nodes {
		all[i] = int32(n)
	}
	return all
}
