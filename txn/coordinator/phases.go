package coordinator

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
)

// prepareInput is the first phase of two: from now on the transaction waits for its end. The answer is a
// *kerr.Error.
type prepareInput struct {
	id       string
	producer coord.Producer
}

func (*prepareInput) isInput() {}

func (m *Machine) prepare(in *prepareInput) *kerr.Error {
	t, err := m.ours(in.id, in.producer)
	switch {
	case err != nil:
		return err
	case t.status != Ongoing:
		return kerr.InvalidTxnState
	case t.prepared > 0:
		return nil
	}
	if t.reusesToken() {
		// A client of transaction version 0 keeps its epoch. Who asks later how this pair's transaction ended
		// could be told of the one before: it has to begin with a new epoch.
		return kerr.TransactionAbortable
	}
	n := *t.state
	n.prepared = m.now.Wall
	m.put(t, &n)
	return nil
}

// reusesToken reports whether the open transaction has the token of an earlier one.
func (s *state) reusesToken() bool {
	_, known := s.outcome(s.producer)
	return known
}

// outcome is how the transaction that was written with a pair ended, as far as that is remembered.
func (s *state) outcome(token coord.Producer) (commit, known bool) {
	for _, o := range slices.Backward(s.outcomes) {
		if o.Token == token {
			return o.Commit, true
		}
	}
	return false, false
}

// endByToken ends the transaction that was written with a pair, or says how it has ended. ended is false when
// it is neither open nor remembered: then the pair is judged as its owner's would be.
func (m *Machine) endByToken(t *txn, in *endInput) (out endOutput, ended bool) {
	commit, known := t.outcome(in.producer)
	switch {
	case t.status == Ongoing && t.producer == in.producer && !known:
		// Where the pair is known already the next transaction of an old client is open, which was not prepared:
		// the token is the earlier one's (T7).
		if in.commit && !t.waits() { // its producer may still be writing
			return endOutput{producer: none, err: kerr.InvalidTxnState, unprepared: true}, true
		}
		return m.finish(t, in), true
	case known && commit == in.commit:
		return endOutput{producer: in.producer}, true
	case known, !t.status.decided() && t.owner() == in.producer: // the other way, or nothing is open
		return endOutput{producer: none, err: kerr.InvalidTxnState}, true
	case t.version < 2 && t.producer.ID == in.producer.ID && t.producer.Epoch != in.producer.Epoch:
		// The last transaction kept its epoch, so its outcome says nothing about the epoch before.
		return endOutput{producer: none, err: kerr.ProducerFenced}, true
	}
	return out, false
}

// Prepared sums up transactions that wait for the second phase, as no timeout ends them: also those of producers
// that do not say when they prepare (KIP-939).
type Prepared struct {
	Count int
	// OldestMs is since when the one waits that waits longest, in milliseconds since 1970, and OldestID whose it is.
	OldestMs int64
	OldestID string
}

func (p *Prepared) add(o Prepared) {
	if o.Count > 0 && (p.Count == 0 || o.OldestMs < p.OldestMs) {
		p.OldestMs, p.OldestID = o.OldestMs, o.OldestID
	}
	p.Count += o.Count
}

// waiting sums up those of a shard.
func (m *Machine) waiting() Prepared {
	var sum Prepared
	for id, t := range m.ids {
		switch {
		case t.status != Ongoing || !t.waits():
		case t.prepared > 0:
			sum.add(Prepared{1, t.prepared, id})
		default:
			sum.add(Prepared{1, t.started, id})
		}
	}
	return sum
}
