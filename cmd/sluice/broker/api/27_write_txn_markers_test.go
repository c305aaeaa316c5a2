package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestRow22WriteTxnMarkers ends a transaction that hangs, as an operator does.
func TestRow22WriteTxnMarkers(t *testing.T) {
	w := newWriter(t, newRig(t, rigOptions{}))
	wantCode(t, "produce", w.produce(12).ErrorCode, nil)
	if got := w.stable(); got != 0 {
		t.Errorf("readers are shown %d", got)
	}
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch = int64(w.ID), int16(w.Epoch)
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0, 9}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, m)
	got := ask[*kmsg.WriteTxnMarkersResponse](w.c, req, 1).Markers[0].Topics[0].Partitions
	wantCode(t, "marker", got[0].ErrorCode, nil)
	wantCode(t, "no such partition", got[1].ErrorCode, kerr.UnknownTopicOrPartition)
	if got := w.stable(); got != 3 {
		t.Errorf("readers are shown %d", got)
	}
}

// TestMarkerForPreparedOffsets verifies that a client cannot abort the group offsets of a prepared transaction.
func TestMarkerForPreparedOffsets(t *testing.T) {
	r := newRig(t, rigOptions{config: map[string]string{"transaction.two.phase.commit.enable": "true"}})
	w := newWriter(t, r)
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = w.id, "g", int64(w.ID), int16(w.Epoch)
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)}}
	code := kerr.CoordinatorLoadInProgress.Code
	for code == kerr.CoordinatorLoadInProgress.Code {
		code = ask[*kmsg.TxnOffsetCommitResponse](w.c, commit, 5).Topics[0].Partitions[0].ErrorCode
	}
	wantCode(t, "offsets", code, nil)
	if err := r.broker.Txns.Relay.Prepare(t.Context(), w.id, w.Producer); err != nil {
		t.Fatal(err)
	}
	tp := r.broker.offsetsPartition("g")
	req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: int64(w.ID), ProducerEpoch: int16(w.Epoch),
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}},
	}}}
	wantCode(t, "marker", ask[*kmsg.WriteTxnMarkersResponse](w.c, req, 1).Markers[0].Topics[0].Partitions[0].ErrorCode, kerr.InvalidTxnState)
}
