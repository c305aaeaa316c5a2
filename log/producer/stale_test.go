package producer

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// twins gives the current owner of a transactional id two partitions. Only the disturbed one also gets stale requests.
type twins struct {
	quiet, disturbed *State
	now              int64
	end              kafkaproto.Offset

	// The owner, as its coordinator knows it.
	epoch    kafkaproto.ProducerEpoch
	bumps    bool
	sequence int32
	added    bool      // the partition is part of the open transaction
	guards   *[2]Guard // of the batch that is being verified
}

const twinsExpirationMs = 1000

func (w *twins) both() [2]*State { return [2]*State{w.quiet, w.disturbed} }

func (w *twins) next() Batch { return txn(data(1, w.epoch, w.sequence, w.end, 1)) }

func (w *twins) append(b Batch) {
	w.end++
	for _, s := range w.both() {
		s.Append(b, w.now)
		s.Commit(w.end)
	}
}

// ask begins the verification of the owner's next batch.
func (w *twins) ask(*rapid.T) {
	w.added = true
	w.guards = &[2]Guard{
		w.quiet.BeginVerification(w.next(), w.bumps, w.now),
		w.disturbed.BeginVerification(w.next(), w.bumps, w.now),
	}
}

// write checks a batch whose verification has succeeded. It may be a later one that overtakes the next.
func (w *twins) write(t *rapid.T) {
	if w.guards == nil {
		w.ask(t)
	}
	b := w.next()
	if rapid.IntRange(0, 4).Draw(t, "overtakes") == 0 {
		b.BaseSequence++
	}

	want, wantErr := w.quiet.Check(b, CheckOptions{Verify: true, Guard: w.guards[0]})
	got, err := w.disturbed.Check(b, CheckOptions{Verify: true, Guard: w.guards[1]})
	if got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("%+v got %+v, %v; without stale requests %+v, %v", b, got, err, want, wantErr)
	}

	w.guards = nil
	if err == nil && got.Kind == Append {
		w.append(b)
		w.sequence = b.BaseSequence + 1
	}
}

// finish ends the transaction. Only a partition that is part of it gets the marker.
func (w *twins) finish(bump bool) {
	if bump {
		w.epoch++
		w.sequence = 0
	}
	if w.added {
		w.append(marker(Abort, 1, w.epoch, w.end))
	}

	w.added = false
	w.guards = nil
}

// replace starts a new instance of the producer, perhaps with another client library.
func (w *twins) replace(t *rapid.T) {
	w.finish(true)
	w.epoch++
	w.bumps = rapid.Bool().Draw(t, "version 2")
}

func (w *twins) wait(t *rapid.T) {
	w.now += rapid.Int64Range(0, twinsExpirationMs).Draw(t, "ms")
	for _, s := range w.both() {
		s.Expire(w.now)
	}
	if w.quiet.Len() != w.disturbed.Len() {
		t.Fatalf("%d producers are left; without stale requests %d", w.disturbed.Len(), w.quiet.Len())
	}
}

// olderEpoch sends a batch or marker of a replaced instance. Its coordinator rejects the batch.
func (w *twins) olderEpoch(t *rapid.T) {
	epoch := kafkaproto.ProducerEpoch(rapid.IntRange(0, int(w.epoch)-1).Draw(t, "epoch"))
	b := txn(data(1, epoch, rapid.Int32Range(0, 3).Draw(t, "sequence"), w.end, 1))
	guard := w.disturbed.BeginVerification(b, rapid.Bool().Draw(t, "version 2"), w.now)

	if known, _ := w.disturbed.get(1); epoch >= known.epoch {
		return
	}
	if guard != 0 {
		t.Fatalf("%+v is verified although the partition has seen a later epoch", b)
	}
	for _, stale := range []Batch{b, marker(Commit, 1, epoch, w.end)} {
		if _, err := w.disturbed.Check(stale, CheckOptions{Verify: true}); !errors.Is(err, kerr.InvalidProducerEpoch) {
			t.Fatalf("%+v got %v, want INVALID_PRODUCER_EPOCH", stale, err)
		}
	}
}

// deposedCoordinator sends a marker for the owner's epoch, from a coordinator whose successor has written one.
func (w *twins) deposedCoordinator(t *rapid.T) {
	known, _ := w.disturbed.get(1)
	if known.coordEp < 0 {
		return
	}

	b := marker(Commit, 1, w.epoch, w.end)
	b.CoordinatorEpoch = known.coordEp - 1
	if _, err := w.disturbed.Check(b, CheckOptions{Origin: Coordinator}); !errors.Is(err, kerr.TransactionCoordinatorFenced) {
		t.Fatalf("%+v got %v, want TRANSACTION_COORDINATOR_FENCED", b, err)
	}
}

// TestStaleRequestsChangeNothing checks P10.
func TestStaleRequestsChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := Options{ExpirationMs: twinsExpirationMs}
		w := &twins{quiet: New(o), disturbed: New(o), epoch: 2, bumps: rapid.Bool().Draw(t, "version 2")}
		t.Repeat(map[string]func(*rapid.T){
			"ask": w.ask, "write": w.write, "write again": w.write, "replace": w.replace, "wait": w.wait,
			"older epoch": w.olderEpoch, "deposed coordinator": w.deposedCoordinator,
			"end": func(*rapid.T) { w.finish(w.bumps) },
		})
	})
}

// TestOtherEpochLeavesOpenTransactionAlone verifies a batch that the coordinator then rejects.
func TestOtherEpochLeavesOpenTransactionAlone(t *testing.T) {
	for _, epoch := range []kafkaproto.ProducerEpoch{4, 6} {
		s := appended(txn(data(1, 5, 0, 0, 1)))
		s.BeginVerification(txn(data(1, epoch, 0, 0, 1)), true, 0)
		expect(t, s, txn(data(1, 5, 1, 0, 1)), CheckOptions{Verify: true}, nil)
	}
}
