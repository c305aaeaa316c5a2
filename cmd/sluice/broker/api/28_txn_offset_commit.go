package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/enlist"
)

// txnOffsetCommit answers key 28, versions 0 to 6: offsets that count when the transaction commits.
//
// v3 brings member and generation, v5 adds the group's partition to the transaction by itself (KIP-890), v6
// topic ids. ACL: Write TransactionalId, Read Group, Read Topic.
func (b *Broker) txnOffsetCommit(r *Request) {
	req := r.Body.(*kmsg.TxnOffsetCommitRequest)
	refuse := func(code int16) {
		resp := kmsg.NewPtrTxnOffsetCommitResponse()
		for _, t := range req.Topics {
			rt := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			topic, err := b.topic(t.Topic, t.TopicID, r.Version >= 6)
			for _, p := range t.Partitions {
				code := code
				if err != nil { // Kafka checks the topics before it consults a coordinator
					code = kafkaproto.Code(err)
				} else if p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
					code = kerr.UnknownTopicOrPartition.Code
				}
				rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
			}
			resp.Topics = append(resp.Topics, rt)
		}
		r.Respond(resp)
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID.Code)
		return
	}
	b.Groups.Ready(func(err error) {
		if err != nil {
			refuse(kafkaproto.Code(err))
			return
		}
		b.commitTxnOffsets(r, req, b.Groups.Moment(), b.retriesFor(coordinator.Patience), refuse)
	})
}

// commitTxnOffsets verifies the transaction and writes the offsets. It starts again after an error that passes, such as
// a marker of the previous transaction between the two steps. The group rejects the offsets after a marker later than asked.
//
// A version 1 client keeps its epoch, so its offsets must not pass a marker: they would join the next transaction (G11).
func (b *Broker) commitTxnOffsets(r *Request, req *kmsg.TxnOffsetCommitRequest, asked uint64, retries *retries, refuse func(code int16)) {
	tp := b.offsetsPartition(req.Group)
	if b.Engine.Get(tp.Topic, tp.Partition) == nil {
		refuse(kerr.NotCoordinator.Code)
		return
	}

	verify := enlist.Request{
		ID: req.TransactionalID, Producer: pairOf(req.ProducerID, req.ProducerEpoch),
		Partitions: []kafkaproto.TopicPartition{tp}, Version: txnVersion(r.Version, txnOffsetCommitBumps),
	}
	bumps := verify.Version >= txnBumps
	again := func() {
		next := asked
		if bumps {
			next = b.Groups.Moment()
		}
		b.commitTxnOffsets(r, req, next, retries, refuse)
	}

	b.Txns.Enlister.Enlist(verify, func(err error) {
		if err != nil {
			if !enlistMayRecover(err, verify.Version) || !retries.schedule(r, again) {
				refuse(txnOffsetCode(err, r.Version))
			}
			return
		}

		b.Groups.TxnOffsetCommit(r.limitedUser(), req, asked, func(resp *kmsg.TxnOffsetCommitResponse) {
			if !bumps || !hasLoadInProgress(resp) || !retries.schedule(r, again) {
				r.Respond(resp)
			}
		})
	})
}

// hasLoadInProgress reports whether the group coordinator has rejected the whole commit and expects a retry.
func hasLoadInProgress(resp *kmsg.TxnOffsetCommitResponse) bool {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.CoordinatorLoadInProgress.Code {
				return true
			}
		}
	}
	return false
}

// txnOffsetCode is the code for a partition that is not part of the transaction: version 4 brings one that
// tells the producer to abort and go on.
func txnOffsetCode(err error, version int16) int16 {
	switch {
	case errors.Is(err, kerr.InvalidTxnState) && version >= 4:
		return kerr.TransactionAbortable.Code
	case errors.Is(err, kerr.ProducerFenced):
		return kerr.InvalidProducerEpoch.Code
	case errors.Is(err, kerr.ConcurrentTransactions), errors.Is(err, kerr.NotCoordinator), errors.Is(err, kerr.CoordinatorNotAvailable):
		return kerr.CoordinatorLoadInProgress.Code // asked again, of the same broker
	}
	return kafkaproto.Code(err)
}
