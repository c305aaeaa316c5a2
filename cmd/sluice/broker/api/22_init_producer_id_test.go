package api

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// TestRow17InitProducerID gives a producer without transactional id a fresh id and epoch 0, whatever
// id it had and whatever its timeout. Of transactional producers only the refusals are served.
func TestRow17InitProducerID(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	seen := map[int64]bool{}
	eachVersion(t, kmsg.InitProducerID, func(t *testing.T, v int16) {
		for _, x := range []struct {
			id      int64
			epoch   int16
			timeout int32
			want    *kerr.Error
		}{
			{-1, -1, 60000, nil}, {-1, -1, 0, nil}, {-1, -1, 2147483647, nil},
			{5, 3, 60000, nil}, {-1, 3, 60000, kerr.InvalidRequest}, {5, -1, 60000, kerr.InvalidRequest},
		} {
			if v < 3 && x.id+int64(x.epoch) != -2 {
				continue // not on the wire
			}
			req := kmsg.NewPtrInitProducerIDRequest()
			req.ProducerID, req.ProducerEpoch, req.TransactionTimeoutMillis = x.id, x.epoch, x.timeout
			resp := ask[*kmsg.InitProducerIDResponse](c, req, v)
			wantCode(t, "init", resp.ErrorCode, x.want)
			if x.want != nil {
				if resp.ProducerID != -1 || resp.ProducerEpoch != -1 {
					t.Errorf("beside an error: %+v", resp)
				}
				continue
			}
			if resp.ProducerEpoch != 0 || resp.ProducerID < 0 || seen[resp.ProducerID] {
				t.Errorf("got %+v, after %v", resp, seen)
			}
			seen[resp.ProducerID] = true
		}
		maximum := int32(r.config.Broker().Txn.MaxTimeout.Milliseconds())
		for _, x := range []struct {
			id      string
			timeout int32
			want    *kerr.Error
		}{
			{"", 60000, kerr.InvalidRequest},
			{"x", 0, kerr.InvalidTransactionTimeout}, {"x", -1, kerr.InvalidTransactionTimeout},
			{"x", maximum + 1, kerr.InvalidTransactionTimeout},
		} {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &x.id, x.timeout
			resp := ask[*kmsg.InitProducerIDResponse](c, req, v)
			wantCode(t, x.id, resp.ErrorCode, x.want)
			if resp.ProducerID != -1 || resp.ProducerEpoch != -1 {
				t.Errorf("transactional: %+v", resp)
			}
		}
		for epoch := range int16(3) {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = kmsg.StringPtr(fmt.Sprint("own-", v)), maximum
			resp := ask[*kmsg.InitProducerIDResponse](c, req, v)
			if resp.ErrorCode != 0 || resp.ProducerEpoch != epoch || resp.ProducerID < 0 {
				t.Errorf("instance %d: %+v", epoch, resp)
			}
		}
	})
}

// TestTwoPhases is version 6 (KIP-939), which is there while the setting is on: a transaction is kept for the next
// instance of its producer, which ends it with its own pair.
func TestTwoPhases(t *testing.T) {
	r := newRig(t, rigOptions{config: map[string]string{"transaction.two.phase.commit.enable": "true"}})
	w := newWriter(t, r)
	for _, k := range ask[*kmsg.ApiVersionsResponse](w.c, versionsRequest(), 3).ApiKeys {
		if k.ApiKey == int16(kmsg.InitProducerID) && k.MaxVersion != phases.InitVersion {
			t.Errorf("offered up to %d", k.MaxVersion)
		}
	}
	init := func(change func(*phases.InitProducerIDRequest)) *phases.InitProducerIDResponse {
		req := phases.NewInitProducerIDRequest()
		req.Known.TransactionalID = &w.id
		req.Enable2PC, req.KeepPreparedTxn = true, true
		change(req)
		return ask[*phases.InitProducerIDResponse](w.c, req, phases.InitVersion)
	}
	wantCode(t, "without an id", init(func(q *phases.InitProducerIDRequest) { q.Known.TransactionalID = nil }).Known.ErrorCode,
		kerr.InvalidRequest)
	wantCode(t, "no timeout, and not in two phases", init(func(q *phases.InitProducerIDRequest) { q.Enable2PC = false }).Known.ErrorCode,
		kerr.InvalidTransactionTimeout)
	asIs := func(*phases.InitProducerIDRequest) {}
	got := init(asIs)
	wantCode(t, "nothing is open", got.Known.ErrorCode, nil)
	if got.OngoingTxnProducerID != -1 || got.OngoingTxnProducerEpoch != -1 || got.Known.ProducerEpoch != 1 {
		t.Errorf("nothing is open: %+v", got)
	}
	w.Epoch = 1
	wantCode(t, "produce", w.produce(12).ErrorCode, nil)
	got = init(asIs)
	if got.Known.ErrorCode != 0 || got.OngoingTxnProducerID != int64(w.ID) || got.OngoingTxnProducerEpoch != 1 || got.Known.ProducerEpoch != 2 {
		t.Fatalf("kept: %+v", got)
	}
	wantCode(t, "the old instance", w.end(5, false).ErrorCode, kerr.ProducerFenced)
	if n := w.stable(); n != 0 {
		t.Errorf("readers are shown %d", n)
	}
	w.Epoch = 2
	wantCode(t, "the new one", w.end(5, true).ErrorCode, nil)
	eventually(t, "marker", func() int16 {
		if w.stable() != 3 {
			return kerr.ConcurrentTransactions.Code
		}
		return 0
	})
}

// TestPreparedByTags: the tags of package phases prepare a transaction, tell of it, and end it by its token.
func TestPreparedByTags(t *testing.T) {
	r := newRig(t, rigOptions{config: map[string]string{"transaction.two.phase.commit.enable": "true"}})
	w := newWriter(t, r)
	prepare := func() int16 {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = w.id, int64(w.ID), int16(w.Epoch)
		req.UnknownTags.Set(phases.TagPrepare, nil)
		code, ok := phases.Tag(&ask[*kmsg.AddPartitionsToTxnResponse](w.c, req, 3).UnknownTags, phases.TagPrepare)
		if !ok {
			t.Fatal("the answer does not tell")
		}
		return int16(binary.BigEndian.Uint16(code))
	}
	wantCode(t, "nothing is open", prepare(), kerr.InvalidTxnState)
	wantCode(t, "produce", w.produce(12).ErrorCode, nil)
	wantCode(t, "prepare", prepare(), nil)

	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &w.id, 60_000
	wantCode(t, "a new instance", ask[*kmsg.InitProducerIDResponse](w.c, req, 5).ErrorCode, kerr.ConcurrentTransactions)
	state := func() *phases.State {
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = []string{w.id}
		value, _ := phases.Tag(&ask[*kmsg.DescribeTransactionsResponse](w.c, req, 0).TransactionStates[0].UnknownTags, phases.TagState)
		s, err := phases.ReadState(value)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if s := state(); s.PreparedMs == 0 || len(s.Outcomes) != 0 {
		t.Errorf("prepared: %+v", s)
	}
	complete := func(commit bool) int16 {
		req := kmsg.NewPtrEndTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = w.id, int64(w.ID), int16(w.Epoch), commit
		req.UnknownTags.Set(phases.TagByToken, nil)
		return ask[*kmsg.EndTxnResponse](w.c, req, 5).ErrorCode
	}
	wantCode(t, "complete", complete(true), nil)
	wantCode(t, "again", complete(true), nil)
	wantCode(t, "the other way", complete(false), kerr.InvalidTxnState)
	want := phases.Outcome{ProducerID: int64(w.ID), Epoch: int16(w.Epoch), Commit: true}
	if s := state(); s.PreparedMs != 0 || len(s.Outcomes) != 1 || s.Outcomes[0] != want {
		t.Errorf("complete: %+v", s)
	}
}
