package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/seen"
)

// alterPartitionReassignments answers key 45, versions 0 and 1: which brokers are to keep partitions,
// null taking back what is under way (KIP-455). It answers when the wish is durable; the partitions'
// leaders carry it out.
//
// A change that says what its author saw is refused with INVALID_UPDATE_VERSION once that has changed (kafkaproto/seen).
//
// v1 brings a refusal of other numbers of replicas. ACL: Alter Cluster.
func (b *Broker) alterPartitionReassignments(r *Request) {
	req := r.Body.(*kmsg.AlterPartitionAssignmentsRequest)
	cmd := meta.AlterPartitionReassignments{KeepFactor: !req.AllowReplicationFactorChange}
	var bad error
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			wish := meta.ReassignPartition{Topic: t.Topic, Partition: p.Partition}
			if p.Replicas != nil {
				wish.Replicas = nodeIDs(p.Replicas)
			}
			var err error
			wish.IfReplicas, err = seen.Replicas(&p.UnknownTags)
			bad = errors.Join(bad, err)
			cmd.Partitions = append(cmd.Partitions, wish)
		}
	}
	answer := func(res meta.Result, err error) {
		done, _ := res.(meta.PartitionsReassigned)
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		rows := done.Partitions
		for _, t := range req.Topics {
			rt := kmsg.NewAlterPartitionAssignmentsResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
				rp.Partition = p.Partition
				why := err
				if err == nil {
					why, rows = rows[0].Err, rows[1:]
				}
				rp.ErrorCode, rp.ErrorMessage = kafkaproto.Code(why), kafkaproto.Message(why)
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		r.Respond(resp)
	}
	switch {
	case req.TimeoutMillis <= 0:
		answer(nil, kerr.RequestTimedOut)
		return
	case bad != nil:
		answer(nil, bad)
		return
	}
	b.Controller.SubmitFor(r.memoryOwner(), cmd, answer)
}
