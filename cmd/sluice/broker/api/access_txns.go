package api

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// checkTransaction requires Write on a transactional id. A transaction in two phases also needs TwoPhaseCommit,
// because it has no timeout and can block read_committed consumers indefinitely.
func (r *Request) checkTransaction(id string, twoPhase bool) error {
	if err := r.check(acl.Write, acl.TransactionalID(id)); err != nil || !twoPhase {
		return err
	}
	return r.check(acl.TwoPhaseCommit, acl.TransactionalID(id))
}

func initProducerIDRule(r *Request) kmsg.Response {
	req, _ := r.Body.(*kmsg.InitProducerIDRequest)
	extended, isExtended := r.Body.(*phases.InitProducerIDRequest)
	if isExtended {
		req = &extended.Known
	}
	var err error
	switch {
	case req.TransactionalID != nil:
		err = r.checkTransaction(*req.TransactionalID, isExtended && (extended.Enable2PC || extended.KeepPreparedTxn) ||
			req.TransactionTimeoutMillis == coordinator.NoTimeout && r.broker.Config.Broker().Txn.TwoPhase)
	case !r.broker.Authorizer.PermitsAny(r.actor(), acl.Write, acl.TypeTopic):
		err = r.check(acl.IdempotentWrite, acl.Cluster())
	default:
		r.note(uses.Access{Operation: acl.IdempotentWrite, Resource: acl.Cluster()}, 0)
	}
	if err == nil {
		return nil
	}
	resp := phases.NewInitProducerIDResponse()
	resp.Known.ErrorCode, resp.Known.ProducerID, resp.Known.ProducerEpoch = kafkaproto.Code(err), -1, -1
	if isExtended {
		return resp
	}
	return &resp.Known
}

func addPartitionsToTxnRule(r *Request, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	if r.Version >= addPartitionsBatch {
		return r.rejection(r.check(acl.ClusterAction, acl.Cluster()))
	}
	_, prepare := phases.Tag(&req.UnknownTags, phases.TagPrepare)
	idErr := r.checkTransaction(req.TransactionalID, prepare)
	errs := make([]error, len(req.Topics))
	for i, t := range req.Topics {
		errs[i] = cmp.Or(idErr, r.check(acl.Write, acl.Topic(t.Topic)))
	}
	first := cmp.Or(idErr, cmp.Or(errs...))
	if first == nil {
		return nil
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if prepare {
		resp.UnknownTags.Set(phases.TagPrepare, binary.BigEndian.AppendUint16(nil, uint16(kafkaproto.Code(first))))
	}
	for i, t := range req.Topics {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, n := range t.Partitions {
			unwritable := r.broker.writable(kafkaproto.TopicPartition{Topic: t.Topic, Partition: n}, false)
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = n, kafkaproto.Code(cmp.Or[error](errs[i], unwritable, kerr.OperationNotAttempted))
		}
	}
	return resp
}

func addOffsetsToTxnRule(r *Request, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	return r.rejection(cmp.Or(r.checkTransaction(req.TransactionalID, false), r.check(acl.Read, acl.Group(req.Group))))
}

func endTxnRule(r *Request, req *kmsg.EndTxnRequest) kmsg.Response {
	return r.rejection(r.checkTransaction(req.TransactionalID, false))
}

func txnOffsetCommitRule(r *Request, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	requestErr := cmp.Or(r.checkTransaction(req.TransactionalID, false), r.check(acl.Read, acl.Group(req.Group)))
	check := func(t kmsg.TxnOffsetCommitRequestTopic) error {
		return cmp.Or(requestErr, r.checkTopic(acl.Read, t.Topic, t.TopicID, r.Version >= 6))
	}
	empty := withhold(r, &req.Topics, check, func(resp *kmsg.TxnOffsetCommitResponse, t kmsg.TxnOffsetCommitRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
	return cmp.Or(empty, r.rejection(requestErr))
}

func writeTxnMarkersRule(r *Request, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	if r.permits(acl.ClusterAction, acl.Cluster()) {
		r.noteInstead(acl.ClusterAction, acl.Alter, acl.Cluster())
		return nil
	}
	if r.allow(acl.Alter, acl.Cluster()) {
		return nil
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		rm := appendNew(&resp.Markers)
		rm.ProducerID = m.ProducerID
		for _, t := range m.Topics {
			rt := appendNew(&rm.Topics)
			rt.Topic = t.Topic
			for _, n := range t.Partitions {
				rp := appendNew(&rt.Partitions)
				rp.Partition, rp.ErrorCode = n, kerr.ClusterAuthorizationFailed.Code
			}
		}
	}
	return resp
}

func describeTransactionsRule(r *Request, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	amend(r, func(resp *kmsg.DescribeTransactionsResponse) {
		for i := range resp.TransactionStates {
			s := &resp.TransactionStates[i]
			s.Topics = slices.DeleteFunc(s.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool { return r.hides(t.Topic) })
		}
	})
	check := func(id string) error { return r.check(acl.Describe, acl.TransactionalID(id)) }
	return withhold(r, &req.TransactionalIDs, check, func(resp *kmsg.DescribeTransactionsResponse, id string, err error) {
		s := appendNew(&resp.TransactionStates)
		s.TransactionalID, s.ErrorCode = id, kafkaproto.Code(err)
	})
}

func listTransactionsRule(r *Request) kmsg.Response {
	amend(r, func(resp *kmsg.ListTransactionsResponse) {
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !r.permits(acl.Describe, acl.TransactionalID(s.TransactionalID))
		})
	})
	return nil
}
