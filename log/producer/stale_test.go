package producer

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// sent is a batch with the transaction version of its client.
type sent struct {
	Batch
	bumps bool
}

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

	finished []sent // written in transactions that have ended
	open     []sent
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
		w.open = append(w.open, sent{Batch: b, bumps: w.bumps})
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

	w.finished = append(w.finished, w.open...)
	w.open = nil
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

// delayedRetry repeats a batch of an earlier transaction, which has the owner's epoch under transaction version 1. It is not
// combined with expiry: a partition that has forgotten the producer cannot tell it from the owner's next batch.
func (w *twins) delayedRetry(t *rapid.T) {
	if len(w.finished) == 0 {
		return
	}
	retry := rapid.SampledFrom(w.finished).Draw(t, "retry")
	guard := w.disturbed.BeginVerification(retry.Batch, retry.bumps, w.now)
	if _, err := w.disturbed.Check(retry.Batch, CheckOptions{Verify: true, Guard: guard}); err == nil {
		t.Fatalf("%+v of an earlier transaction was accepted", retry)
	}
}

// TestStaleRequestsChangeNothing checks P10.
func TestStaleRequestsChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := Options{ExpirationMs: twinsExpirationMs}
		w := &twins{quiet: New(o), disturbed: New(o), epoch: 2, bumps: rapid.Bool().Draw(t, "version 2")}
		actions := map[string]func(*rapid.T){
			"ask": w.ask, "write": w.write, "write again": w.write, "replace": w.replace, "older epoch": w.olderEpoch,
			"end": func(*rapid.T) { w.finish(w.bumps) },
		}
		if rapid.Bool().Draw(t, "expiry") {
			actions["wait"] = w.wait
		} else {
			actions["delayed retry"] = w.delayedRetry
		}
		t.Repeat(actions)
	})
}
