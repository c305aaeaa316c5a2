package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestTxnOffsetCommit: offsets count when their transaction commits, and until then the group's are not
// stable.
func TestTxnOffsetCommit(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = 5
	commit := func(v int16) int16 {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = w.id, int64(w.ID), int16(w.Epoch), "g"
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "t", TopicID: w.topic.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p},
		}}
		return ask[*kmsg.TxnOffsetCommitResponse](w.c, req, v).Topics[0].Partitions[0].ErrorCode
	}
	fetch := func() *kmsg.OffsetFetchResponseTopicPartition {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group, req.RequireStable = "g", true
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		return &ask[*kmsg.OffsetFetchResponse](w.c, req, 7).Topics[0].Partitions[0]
	}
	wantCode(t, "not added", commit(3), kerr.InvalidTxnState)
	wantCode(t, "not added", commit(4), kerr.TransactionAbortable)
	wantCode(t, "commit", commit(5), nil)
	wantCode(t, "by topic id", commit(6), nil)
	wantCode(t, "while it is open", fetch().ErrorCode, kerr.UnstableOffsetCommit)
	wantCode(t, "end", w.end(5, true).ErrorCode, nil)
	for {
		if got := fetch(); got.ErrorCode == 0 {
			if got.Offset != 5 {
				t.Errorf("committed %d", got.Offset)
			}
			return
		}
	}
}

// TestTxnOffsetsBehindTheMarker: offsets that come to the group behind the end of their transaction, which was open
// when the coordinator was asked, are refused. They begin no transaction that nobody ends, and harm no other group.
func TestTxnOffsetsBehindTheMarker(t *testing.T) {
	for _, v := range []struct{ offsets, end int16 }{{3, 4}, {5, 5}} { // of both transaction versions
		r := newRig(t, rigOptions{})
		w := newWriter(t, r)
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = v.offsets, w.id, int64(w.ID), int16(w.Epoch), "g"
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}}}}
		if v.offsets < 5 {
			add := kmsg.NewPtrAddOffsetsToTxnRequest()
			add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = w.id, int64(w.ID), int16(w.Epoch), "g"
			wantCode(t, "add", ask[*kmsg.AddOffsetsToTxnResponse](w.c, add, 3).ErrorCode, nil)
		}
		wantCode(t, "commit", ask[*kmsg.TxnOffsetCommitResponse](w.c, req, v.offsets).Topics[0].Partitions[0].ErrorCode, nil)
		fetch := kmsg.NewPtrOffsetFetchRequest()
		fetch.Group, fetch.RequireStable = "g", true
		fetch.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		asked := r.broker.Groups.Moment()
		wantCode(t, "end", w.end(v.end, true).ErrorCode, nil)
		for ask[*kmsg.OffsetFetchResponse](w.c, fetch, 7).Topics[0].Partitions[0].ErrorCode != 0 {
		}
		late := make(chan int16, 1)
		r.broker.Groups.TxnOffsetCommit(nil, req, asked, func(resp *kmsg.TxnOffsetCommitResponse) { late <- resp.Topics[0].Partitions[0].ErrorCode })
		wantCode(t, "late", <-late, kerr.CoordinatorLoadInProgress)
		wantCode(t, "fetch", ask[*kmsg.OffsetFetchResponse](w.c, fetch, 7).Topics[0].Partitions[0].ErrorCode, nil)
		if n := r.broker.Groups.Counters().Drops.Load(); n > 0 {
			t.Errorf("all groups beside it were unloaded %d times", n)
		}
	}
}
