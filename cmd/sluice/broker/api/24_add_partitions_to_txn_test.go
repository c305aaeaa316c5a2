package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestRow18AddPartitions adds all or nothing, and lets an old client write once its partition is in.
func TestRow18AddPartitions(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = w.id, int64(w.ID), int16(w.Epoch)
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0, 2}}}
	got := ask[*kmsg.AddPartitionsToTxnResponse](w.c, req, 3).Topics[0].Partitions
	wantCode(t, "beside one that is missing", got[0].ErrorCode, kerr.OperationNotAttempted)
	wantCode(t, "missing", got[1].ErrorCode, kerr.UnknownTopicOrPartition)
	wantCode(t, "not added", w.produce(9).ErrorCode, kerr.InvalidTxnState)
	wantCode(t, "not added", w.produce(11).ErrorCode, kerr.TransactionAbortable)
	wantCode(t, "add", w.add(3), nil)
	wantCode(t, "added", w.produce(9).ErrorCode, nil)
	w.Epoch = 7
	wantCode(t, "another epoch", w.add(3), kerr.ProducerFenced)
	wantCode(t, "another epoch, before the code was there", w.add(1), kerr.InvalidProducerEpoch)
}
