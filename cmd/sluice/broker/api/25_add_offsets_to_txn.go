package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// addOffsetsToTxn answers key 25, versions 0 to 4: a transaction is going to commit offsets of a group, so
// that the group's partition of __consumer_offsets takes part in it. v2 brings PRODUCER_FENCED.
// ACL: Write TransactionalId, Read Group.
func (b *Broker) addOffsetsToTxn(r *Request) {
	req := r.Body.(*kmsg.AddOffsetsToTxnRequest)
	answer := func(err error) {
		resp := kmsg.NewPtrAddOffsetsToTxnResponse()
		resp.ErrorCode = fencedCode(err, r.Version, 2)
		r.Respond(resp)
	}
	if req.TransactionalID == "" {
		answer(kerr.InvalidRequest)
		return
	}
	b.Groups.Ready(func(err error) {
		if err != nil {
			answer(err)
			return
		}
		b.Txns.Add(coordinator.Patience, req.TransactionalID, pairOf(req.ProducerID, req.ProducerEpoch),
			[]kafkaproto.TopicPartition{b.offsetsPartition(req.Group)}, txnOld, answer)
	})
}

// offsetsPartition is where a group's offsets are kept.
func (b *Broker) offsetsPartition(groupID string) kafkaproto.TopicPartition {
	tp := kafkaproto.TopicPartition{Topic: group.OffsetsTopic, Partition: -1}
	if t := b.Controller.Image().Topic(group.OffsetsTopic); t != nil && len(t.Partitions) > 0 {
		tp.Partition = coord.PartitionOf(groupID, int32(len(t.Partitions)))
	}
	return tp
}
