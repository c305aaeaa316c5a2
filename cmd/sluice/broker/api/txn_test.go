package api

import (
	"cmp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/marker"
)

// writer is a transactional producer that says each request itself.
type writer struct {
	t     *testing.T
	c     *client
	topic *Topic
	id    string
	coord.Producer
	seq       int32
	timeoutMs int32 // of Produce, unless it is 0
}

// newWriter makes a topic and a producer that writes to it.
func newWriter(t *testing.T, r *rig) *writer {
	w := &writer{t: t, c: r.dial(), topic: r.create("t", 2), id: "x"}
	w.init()
	return w
}

// init is how each instance of the producer begins.
func (w *writer) init() {
	w.t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &w.id, 60_000
	resp := ask[*kmsg.InitProducerIDResponse](w.c, req, 5)
	for resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code { // of a topic made anew
		resp = ask[*kmsg.InitProducerIDResponse](w.c, req, 5)
	}
	wantCode(w.t, "init", resp.ErrorCode, nil)
	w.Producer = pairOf(resp.ProducerID, resp.ProducerEpoch)
}

// produce writes a batch of two records to partition 0.
func (w *writer) produce(version int16) *kmsg.ProduceResponseTopicPartition {
	b := recordsOf(batch.BuilderOptions{Transactional: true,
		Producer: &batch.Producer{ID: w.ID, Epoch: w.Epoch, BaseSequence: w.seq}}, 10, 10)
	req := produceRequest(w.topic, -1, b, 0)
	req.TransactionID = &w.id
	req.TimeoutMillis = cmp.Or(w.timeoutMs, req.TimeoutMillis)
	p := &ask[*kmsg.ProduceResponse](w.c, req, version).Topics[0].Partitions[0]
	if p.ErrorCode == 0 {
		w.seq += 2
	}
	return p
}

// add adds partition 0 as old clients do.
func (w *writer) add(version int16) int16 {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = w.id, int64(w.ID), int16(w.Epoch)
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	return ask[*kmsg.AddPartitionsToTxnResponse](w.c, req, version).Topics[0].Partitions[0].ErrorCode
}

func (w *writer) end(version int16, commit bool) *kmsg.EndTxnResponse {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = w.id, int64(w.ID), int16(w.Epoch), commit
	return ask[*kmsg.EndTxnResponse](w.c, req, version)
}

// stable is the end that read_committed readers are shown.
func (w *writer) stable() int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.IsolationLevel = -1, 1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return ask[*kmsg.ListOffsetsResponse](w.c, req, 4).Topics[0].Partitions[0].Offset
}

// eventually asks until the markers of the transaction before are written.
func eventually(t *testing.T, what string, ask func() int16) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		switch code := ask(); code {
		case 0:
			return
		case kerr.ConcurrentTransactions.Code, kerr.NotEnoughReplicas.Code:
		default:
			wantCode(t, what, code, nil)
			return
		}
	}
	t.Fatalf("%s: the transaction before does not end", what)
}

// TestTransactionStateDeleted: who deletes the coordinator's topic loses what transactional producers were, and
// nothing else. New ones begin in the topic made anew.
func TestTransactionStateDeleted(t *testing.T) {
	r := newRig(t, rigOptions{})
	w := newWriter(t, r)
	commit := func(what string) {
		t.Helper()
		wantCode(t, what+" produce", w.produce(12).ErrorCode, nil)
		end := w.stable()
		wantCode(t, what+" end", w.end(5, true).ErrorCode, nil)
		eventually(t, what+" marker", func() int16 {
			if w.stable() == end {
				return kerr.ConcurrentTransactions.Code
			}
			return 0
		})
	}
	commit("first") // The marker follows the response. Deleting the topic before it would leave the transaction open.
	r.delete(coordinator.StateTopic)
	list := ask[*kmsg.ListTransactionsResponse](w.c, kmsg.NewPtrListTransactionsRequest(), 0)
	wantCode(t, "list", list.ErrorCode, nil)
	if len(list.TransactionStates) > 0 {
		t.Errorf("still there: %+v", list.TransactionStates)
	}
	before := w.Producer
	if w.init(); w.Epoch != 0 || w.ID == before.ID {
		t.Errorf("%v goes on as %v", before, w.Producer)
	}
	w.seq = 0
	commit("second")
}

// silent are peers that nobody hears of.
type silent struct{ marker.Peers }

// TestFirstTransaction: a broker among others may hear of the coordinators' topic after the first producer that was
// given an id by them. That one is asked to try again, and not told that its id is nobody's.
func TestFirstTransaction(t *testing.T) {
	r := newRig(t, rigOptions{peers: silent{}})
	w := &writer{t: t, c: r.dial(), topic: r.create("t", 2), id: "x", Producer: coord.Producer{ID: 1000}, timeoutMs: 1}
	wantCode(t, "produce", w.produce(9).ErrorCode, kerr.NotEnoughReplicas)
	wantCode(t, "produce", w.produce(12).ErrorCode, kerr.NotEnoughReplicas)
}

// TestRow19VerifiesEachPartition writes to a partition that was added to the transaction, and to one that was not.
func TestRow19VerifiesEachPartition(t *testing.T) {
	for version, want := range map[int16]*kerr.Error{9: kerr.InvalidTxnState, 11: kerr.TransactionAbortable} {
		w := newWriter(t, newRig(t, rigOptions{}))
		wantCode(t, "add", w.add(3), nil)
		records := func() batch.Batch {
			return recordsOf(batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: w.ID, Epoch: w.Epoch}}, 10, 10)
		}
		req := produceRequest(w.topic, -1, records(), 0)
		req.TransactionID = &w.id
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: 1, Records: records()})
		got := ask[*kmsg.ProduceResponse](w.c, req, version).Topics[0].Partitions
		wantCode(t, "the added partition", got[0].ErrorCode, nil)
		wantCode(t, "the other partition", got[1].ErrorCode, want)
	}
}

// A marker has replaced the guard. Only version 2 can tell the batch's transaction from the next one.
func TestVersion1BatchIsNotVerifiedAcrossAMarker(t *testing.T) {
	guarded := func(version int16, guard producer.Guard) question {
		q := question{guards: map[kafkaproto.TopicPartition]producer.Guard{{Topic: "t"}: guard}}
		q.Version = version
		return q
	}
	for version, want := range map[int16]bool{txnOld: false, txnBumps: true} {
		if !guarded(version, 1).mayRepeatAs(guarded(version, 1)) {
			t.Errorf("version %d is not verified again with the same guard", version)
		}
		if got := guarded(version, 1).mayRepeatAs(guarded(version, 2)); got != want {
			t.Errorf("version %d is verified again after a marker: %v, want %v", version, got, want)
		}
	}
}
