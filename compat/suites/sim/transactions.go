package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// txnTimeout is short, so that faults and idle producers make transactions time out.
const txnTimeout = 1500 * time.Millisecond

// txnVersion is the transaction.version of the producers: each transaction has its own epoch (KIP-890).
const txnVersion = 2

// transaction is one transaction as its producer knows it.
type transaction struct {
	value   string // written once to each of parts
	parts   []*Part
	written int // how many of parts have acknowledged

	twoPhase bool
	commit   bool // the intended outcome
	prepared bool // Prepare succeeded
	ending   bool // the outcome was sent at least once
	ended    bool // the coordinator confirmed the outcome
}

// txnProducer runs transactions against the real coordinator, with one request in flight:
//
//	Init ─► enlist and append, for each partition ─┬─► End ────────────────────► next transaction
//	 ▲                                             └─► Prepare ─► Complete ─┐
//	 └─────────── also after a fatal error, or abandoning a transaction ────┘
type txnProducer struct {
	w        *World
	id       string
	state    *Part          // of __transaction_state
	producer coord.Producer // coordinator.None until Init succeeds
	current  *transaction
	history  []*transaction

	request  int       // numbers the requests; responses to earlier ones are ignored
	resumeAt time.Time // the end of a pause, or the timeout of the request in flight
}

// busy reports whether the producer may have a transaction open.
func (t *txnProducer) busy() bool { return t.current != nil || t.producer == coordinator.None }

// step sends the next request, or repeats one that failed or timed out.
func (t *txnProducer) step() {
	w, x := t.w, t.current
	switch {
	case w.clock.Now().Before(t.resumeAt):
	case t.producer == coordinator.None:
		t.initialize()
	case x == nil:
		t.begin()
	case !w.healing && (w.chance(5) || x.prepared && w.chance(150)):
		t.resumeAt = w.clock.Now().Add(txnTimeout + tick) // only a prepared transaction survives this
	case x.written < len(x.parts) && !w.healing && w.chance(20):
		t.restart()
	case x.written < len(x.parts):
		t.write(x, x.parts[x.written])
	case x.twoPhase && !x.prepared:
		if b, ok := t.send(t.state); b != nil {
			b.api.Txns.Prepare(t.id, t.producer, func(err error) { x.prepared = ok(err) || x.prepared })
		}
	default:
		t.end(x)
	}
}

// send picks a broker that claims to lead p, or nil. The returned function takes the error of the response, handles
// failures, and reports whether the producer can proceed.
func (t *txnProducer) send(p *Part) (*Broker, func(error) bool) {
	b := p.client.leader()
	if b == nil {
		return nil, nil
	}
	t.request++
	t.resumeAt = t.w.clock.Now().Add(time.Second)
	request, boot := t.request, b.boot
	return b, func(err error) bool {
		if request != t.request || !b.running(boot) {
			return false
		}
		_, _ = fmt.Fprint(t.w.digest, t.id, request, kafkaproto.Code(err))
		t.resumeAt = time.Time{}
		if err == nil || errors.Is(err, kerr.ConcurrentTransactions) || retriable(err) {
			return err == nil
		}
		if t.current != nil && t.current.prepared {
			t.w.fail("prepared", "%s cannot complete %q on %d: %v", t.id, t.current.value, b.node, err)
		}
		t.w.note("%s restarts after an error from %d: %v", t.id, b.node, err)
		t.restart()
		return false
	}
}

// restart abandons the current transaction, as a new process with the same transactional id does.
func (t *txnProducer) restart() {
	t.request++
	t.producer, t.current = coordinator.None, nil
}

func (t *txnProducer) initialize() {
	b, ok := t.send(t.state)
	if b == nil {
		return
	}
	req := coordinator.InitRequest{ID: t.id, TimeoutMs: int32(txnTimeout.Milliseconds()), Expected: coordinator.None}
	b.api.Txns.Init(req, func(p, _ coord.Producer, err error) {
		if ok(err) {
			t.producer = p
		}
	})
}

func (t *txnProducer) begin() {
	w := t.w
	if w.healing {
		return
	}
	x := &transaction{
		value:  fmt.Sprint(ofStranger, t.id, "/", len(t.history)),
		commit: w.rng.IntN(3) > 0, twoPhase: w.rng.IntN(3) == 0,
	}
	parts := w.userParts()
	for _, i := range w.rng.Perm(len(parts))[:min(len(parts), 2+w.rng.IntN(2))] {
		x.parts = append(x.parts, parts[i])
	}
	t.current, t.history = x, append(t.history, x)
}

// write produces one record. The leader adds its partition to the transaction and then appends, even if the producer has
// given up on the request by then.
func (t *txnProducer) write(x *transaction, p *Part) {
	b, ok := t.send(p)
	if b == nil {
		return
	}
	o := batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{ID: t.producer.ID, Epoch: t.producer.Epoch}}
	b.produce(p, t.w.oneRecord(p, o, x.value), produceOptions{acks: -1, transactional: &t.id}, func(at kafkaproto.Offset, err error) {
		if ok(err) {
			t.w.check.acked(p, at, x.value)
			x.written++
		}
	})
}

func (t *txnProducer) end(x *transaction) {
	b, ok := t.send(t.state)
	if b == nil {
		return
	}
	x.ending = true
	ended := func(next coord.Producer, err error) {
		if ok(err) {
			x.ended, t.current, t.producer = true, nil, next
		}
	}
	if x.prepared {
		b.api.Txns.Complete(t.id, t.producer, x.commit, func(err error) { ended(coordinator.None, err) })
	} else {
		b.api.Txns.End(t.id, t.producer, x.commit, txnVersion, ended)
	}
}
