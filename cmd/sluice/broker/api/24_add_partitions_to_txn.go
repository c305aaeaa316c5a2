package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// addPartitionsBatch is the version from which on brokers ask for many transactions at once.
const addPartitionsBatch = 4

// addPartitionsToTxn answers key 24, versions 0 to 5: partitions that a transaction is going to write to
// (row 18). All are added or none: where one does not exist the others get OPERATION_NOT_ATTEMPTED.
//
// v2 brings PRODUCER_FENCED; v4 many transactions, which Kafka's brokers ask for, and questions that add
// nothing. A v3 with phases.TagPrepare adds nothing either, and prepares the transaction.
// ACL: Write TransactionalId, Write Topic; from v4 on ClusterAction.
func (b *Broker) addPartitionsToTxn(r *Request) {
	req := r.Body.(*kmsg.AddPartitionsToTxnRequest)
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if _, asked := phases.Tag(&req.UnknownTags, phases.TagPrepare); asked && len(req.Topics)+len(req.Transactions) == 0 {
		b.Txns.Prepare(req.TransactionalID, pairOf(req.ProducerID, req.ProducerEpoch), func(err error) {
			resp.UnknownTags.Set(phases.TagPrepare, binary.BigEndian.AppendUint16(nil, uint16(kafkaproto.Code(err))))
			r.Respond(resp)
		})
		return
	}
	if r.Version < addPartitionsBatch {
		t := kmsg.NewAddPartitionsToTxnRequestTransaction()
		t.TransactionalID, t.ProducerID, t.ProducerEpoch = req.TransactionalID, req.ProducerID, req.ProducerEpoch
		for _, topic := range req.Topics {
			t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic.Topic, Partitions: topic.Partitions})
		}
		b.addToTxn(&t, txnOld, func(_ kafkaproto.TopicPartition, err error) int16 { return fencedCode(err, r.Version, 2) },
			func(out kmsg.AddPartitionsToTxnResponseTransaction) {
				for _, topic := range out.Topics {
					rt := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
					for _, p := range topic.Partitions {
						rt.Partitions = append(rt.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
					}
					resp.Topics = append(resp.Topics, rt)
				}
				r.Respond(resp)
			})
		return
	}
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	code := func(_ kafkaproto.TopicPartition, err error) int16 { return kafkaproto.Code(err) }
	left := make(chan struct{}, len(req.Transactions))
	for i := range req.Transactions {
		b.addToTxn(&req.Transactions[i], txnBumps, code, func(out kmsg.AddPartitionsToTxnResponseTransaction) {
			resp.Transactions[i] = out
			left <- struct{}{}
		})
	}
	b.spawn(func() {
		for range req.Transactions {
			<-left
		}
		r.Respond(resp)
	})
}

// addToTxn adds the partitions of one transaction, or looks whether they are in.
func (b *Broker) addToTxn(
	t *kmsg.AddPartitionsToTxnRequestTransaction, version int16, code func(kafkaproto.TopicPartition, error) int16,
	reply func(kmsg.AddPartitionsToTxnResponseTransaction),
) {
	var tps []kafkaproto.TopicPartition
	refused := make(map[kafkaproto.TopicPartition]int16)
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			tp := kafkaproto.TopicPartition{Topic: topic.Topic, Partition: p}
			tps = append(tps, tp)
			if err := b.writable(tp, version == txnBumps); err != nil {
				refused[tp] = kafkaproto.Code(err)
			}
		}
	}
	answer := func(each func(i int, tp kafkaproto.TopicPartition) int16) {
		out := kmsg.NewAddPartitionsToTxnResponseTransaction()
		out.TransactionalID = t.TransactionalID
		i := 0
		for _, topic := range t.Topics {
			rt := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: topic.Topic}
			for _, p := range topic.Partitions {
				rp := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
				rp.Partition, rp.ErrorCode = p, each(i, tps[i])
				rt.Partitions = append(rt.Partitions, rp)
				i++
			}
			out.Topics = append(out.Topics, rt)
		}
		reply(out)
	}
	pair := pairOf(t.ProducerID, t.ProducerEpoch)
	switch {
	case t.TransactionalID == "":
		answer(func(int, kafkaproto.TopicPartition) int16 { return kerr.InvalidRequest.Code })
	case len(refused) > 0:
		answer(func(_ int, tp kafkaproto.TopicPartition) int16 {
			if code := refused[tp]; code != 0 {
				return code
			}
			return kerr.OperationNotAttempted.Code
		})
	case t.VerifyOnly:
		b.Txns.Verify(t.TransactionalID, pair, tps, func(in []bool, err error) {
			answer(func(i int, tp kafkaproto.TopicPartition) int16 {
				if err == nil && !in[i] {
					return kerr.TransactionAbortable.Code
				}
				return code(tp, err)
			})
		})
	default:
		b.Txns.Add(coordinator.Patience, t.TransactionalID, pair, tps, version, func(err error) {
			answer(func(_ int, tp kafkaproto.TopicPartition) int16 { return code(tp, err) })
		})
	}
}
