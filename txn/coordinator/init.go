package coordinator

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// lastWriterEpoch is the last epoch that a producer writes with: the one behind it is for the marker that
// ends its last transaction.
const lastWriterEpoch = math.MaxInt16 - 1

// initInput is an InitProducerId. The answer is an initOutput.
type initInput struct {
	id      string
	timeout int32 // milliseconds
	// expected is what the producer says it has; none: it is new.
	expected coord.Producer
	// keep leaves an open transaction to the asker, to end it (KIP-939).
	keep        bool
	recoverOnly bool // see InitRequest
	// fresh is an id to use if a new one is needed; NoProducerID: none was drawn.
	fresh    kafkaproto.ProducerID
	user     *usage.User
	patience int64 // as in addInput
}

// initOutput is what a producer gets. needID: ask again with a fresh id.
type initOutput struct {
	producer coord.Producer
	ongoing  coord.Producer // with keep: who wrote the transaction that is open
	err      *kerr.Error
	needID   bool
}

func refuseInit(err *kerr.Error) initOutput {
	return initOutput{producer: none, ongoing: none, err: err}
}

func (*initInput) isInput() {}

// initProducer is row 17: a new instance of the producer fences the one before it and ends what that one
// left open.
func (m *Machine) initProducer(in *initInput) initOutput {
	t := m.find(in.id)
	if in.recoverOnly && (t == nil || t.status != Ongoing || !t.waits()) {
		return refuseInit(kerr.TransactionalIDAuthorizationFailed)
	}
	if t == nil && in.fresh < 0 {
		return initOutput{needID: true}
	}
	exists := t != nil
	if !exists {
		t = &txn{id: in.id, state: new(state)}
	}
	replaced := exists && in.expected.ID >= 0 && in.expected != t.owner()
	if t.holder == "" && !replaced {
		if m.charges.Charge(in.user, usage.TransactionalID, usage.Thing{ID: in.id}, 0, exists) != nil {
			return refuseInit(kerr.PolicyViolation)
		}
		m.poolCharge(t)
	}
	if !exists {
		m.put(t, &state{producer: coord.Producer{ID: in.fresh}, next: none, previous: kafkaproto.NoProducerID,
			lastEpoch: -1, timeout: in.timeout, started: -1})
		return initOutput{producer: t.producer, ongoing: none}
	}
	switch {
	case t.status.decided():
		return refuseInit(kerr.ConcurrentTransactions)
	case in.expected.ID >= 0 && !t.continues(in.expected):
		return refuseInit(kerr.ProducerFenced)
	case t.status != Ongoing:
		return m.bump(t, in)
	case in.keep && replaced && in.expected != t.producer: // The writer may repeat a request whose response was lost.
		return refuseInit(kerr.ProducerFenced)
	case in.keep && t.reusesToken():
		// The caller would find the decision of the earlier transaction and apply it to this unprepared one.
		m.fence(t)
	case in.keep:
		return m.keep(t, in)
	case replaced:
		// A request that comes late, or of an instance that was replaced: who opened this transaction had the answer to
		// his own. Kafka aborts it and fences both.
		return refuseInit(kerr.ProducerFenced)
	case t.prepared == 0:
		m.fence(t)
	}
	return refuseInit(kerr.ConcurrentTransactions) // it asks again until the transaction is ended
}

// continues tells whether a pair may be that of the present producer. Its epoch is looked at later.
func (s *state) continues(p coord.Producer) bool {
	return p.ID == s.producer.ID || p.ID == s.next.ID || p.ID == s.previous && p.Epoch >= lastWriterEpoch
}

// bump gives the next epoch of an id at rest, or a new id when they have run out or may have been used (T10).
func (m *Machine) bump(t *txn, in *initInput) initOutput {
	n := *t.state
	n.status, n.timeout, n.started = Empty, in.timeout, -1
	asks := in.expected.ID >= 0
	switch {
	case asks && in.expected.Epoch == n.lastEpoch && in.expected.Epoch != n.producer.Epoch:
		// The answer to the same request was lost. A new instance would have cleared lastEpoch.
	case asks && in.expected.Epoch != n.producer.Epoch:
		return refuseInit(kerr.ProducerFenced)
	default:
		n.lastEpoch = -1
		if asks {
			n.lastEpoch = n.producer.Epoch
		}
		lost := !asks && t.outdated
		if n.producer.Epoch < lastWriterEpoch && !lost {
			n.producer.Epoch++
			break
		}
		if in.fresh < 0 {
			return initOutput{needID: true}
		}
		n.previous, n.producer = n.producer.ID, coord.Producer{ID: in.fresh}
	}
	m.put(t, &n)
	return initOutput{producer: n.producer, ongoing: none}
}

// keep hands an open transaction over: its new owner gets a pair of its own, with which it ends what was
// written with the old one.
func (m *Machine) keep(t *txn, in *initInput) initOutput {
	n := *t.state
	owner := t.owner()
	if owner.Epoch < lastWriterEpoch {
		owner.Epoch++
	} else {
		if in.fresh < 0 {
			return initOutput{needID: true}
		}
		owner = coord.Producer{ID: in.fresh}
	}
	n.next, n.timeout = owner, in.timeout
	n.lastEpoch = -1 // The previous instance must not get the new owner's pair as the answer to a repeated request.
	m.put(t, &n)
	return initOutput{producer: owner, ongoing: n.producer}
}

// owner is the pair that may add to the transaction and end it.
func (s *state) owner() coord.Producer {
	if s.next.ID >= 0 {
		return s.next
	}
	return s.producer
}

// fence aborts an open transaction whose producer is gone or too late: from now on its epoch is old.
func (m *Machine) fence(t *txn) {
	n := *t.state
	switch n.next.ID {
	case none.ID:
	case n.producer.ID: // it was handed over, and its new owner is fenced as well
		n.producer.Epoch = n.next.Epoch
	default: // all epochs of this id were handed out
		n.producer.Epoch = lastWriterEpoch
	}
	n.producer.Epoch++
	n.lastEpoch, n.next, n.version = -1, none, 2
	m.decide(t, &n, false, m.put)
}
