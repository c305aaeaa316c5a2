package sim

import (
	"errors"
	"testing"
	"testing/cryptotest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/enlist"
)

// TestMarkerDuringVerification lets the coordinator's marker reach a leader that holds a guard, as a paused handler does.
// The guard must survive only the marker that begins its own epoch.
func TestMarkerDuringVerification(t *testing.T) {
	seed := uint64(len(Moods)) // a fair world with a transaction coordinator
	cryptotest.SetGlobalRandom(t, seed)
	w := New(t, seed)
	defer w.close()
	w.healing = true

	const id = "paused"
	part := w.parts[0]
	leader, txns := part.client.leader(), w.producers[0].state.client.leader().api.Txns
	p := leader.engine.ByID(part.id)

	var owner coord.Producer
	run := func(request func(done func(coord.Producer, error))) {
		t.Helper()
		result := errors.New("no response")
		request(func(next coord.Producer, err error) { owner, result = next, err })
		if !w.await(func() bool { return result == nil }) {
			t.Fatal(result)
		}
	}
	guardFor := func(epoch kafkaproto.ProducerEpoch) producer.Guard {
		return p.BeginVerification(producer.Batch{Producer: owner.ID, Epoch: epoch, Transactional: true}, true, 0)
	}
	enlisted := func(done func(coord.Producer, error)) {
		r := enlist.Request{ID: id, Producer: owner, Partitions: []kafkaproto.TopicPartition{part.tp}, Version: txnVersion}
		leader.api.Txns.Enlister.Enlist(r, func(err error) { done(owner, err) })
	}
	write := func(guard producer.Guard) error {
		o := batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: owner.ID, Epoch: owner.Epoch}}
		_, err := p.Append(w.oneRecord(part, o, ofStranger+id), engine.AppendOptions{
			NowMs: w.clock.Now().UnixMilli(), Producer: producer.CheckOptions{Verify: true, Guard: guard},
		})
		return err
	}
	abort := func(done func(coord.Producer, error)) { txns.End(id, owner, false, txnVersion, done) }
	marked := func() {
		t.Helper()
		if !w.await(func() bool { return p.LastStable() == p.LogEnd() }) {
			t.Fatal("the transaction is still open")
		}
	}

	run(func(done func(coord.Producer, error)) {
		req := coordinator.InitRequest{ID: id, TimeoutMs: 60_000, Expected: coordinator.None}
		txns.Init(req, func(p, _ coord.Producer, err error) { done(p, err) })
	})
	first := guardFor(owner.Epoch)
	run(enlisted)
	if err := write(first); err != nil {
		t.Fatal(err)
	}

	next := guardFor(owner.Epoch + 1)
	run(abort)
	run(enlisted)
	if err := write(next); err != nil {
		t.Fatalf("the previous transaction's marker voided the guard: %v", err)
	}

	// A delayed batch of the previous epoch gets no guard that could begin a transaction that the coordinator does not know.
	late := guardFor(owner.Epoch - 1)
	if late != 0 {
		t.Error("a batch of the previous epoch got a guard")
	}
	run(abort)
	marked()
	if err := write(late); !errors.Is(err, kerr.InvalidTxnState) {
		t.Fatalf("a write with a guard from before a later epoch's marker got %v, want INVALID_TXN_STATE", err)
	}
}
