package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxTurnWait bounds the waits of one request for admission. It is below the request timeout of clients.
const maxTurnWait = 25 * time.Second

// permit is the right to append one batch. The zero value is for a batch that needs none.
type permit struct {
	waited bool
	turn   *engine.Turn
}

// end takes the offset after the batch, or 0 if it was not appended.
func (a permit) end(offset kafkaproto.Offset) { a.turn.End(offset) }

// awaitTurn blocks the connection's reader until a batch may be appended, so that the backlog stays in the client. A wait
// that lasts too long ends with the append: after an error, the client's next batch could overtake this one.
func (op *produceOp) awaitTurn(t *Topic, partition int32, records []byte, nowMs int64) permit {
	b, r := op.b, op.r
	if op.acks == 0 && !t.Stats.oneWay.Load() {
		t.Stats.oneWay.Store(true)
	}

	writer := &r.Info().writer
	weight := b.Engine.Weigh(writer, len(records), nowMs)
	if weight == 0 {
		return permit{}
	}

	p, err := t.led(partition)
	if err != nil {
		return permit{}
	}

	turn := b.Engine.TakeTurn(p, engine.TurnRequest{
		Writer:     writer,
		Owner:      r.Conn.Owner(),
		Weight:     weight,
		Patience:   op.turnWait(records) - b.Clock.Now().Sub(r.Received),
		Backlogged: r.Backlogged(),
		OneWay:     op.acks == 0,
	})
	b.heavyWriters.count(r, t, weight, nowMs, turn.Waits())
	if !turn.Waits() {
		return permit{turn: turn}
	}

	began := b.Clock.Steady()
	begun := make(chan struct{})
	turn.WhenBegun(func() { close(begun) })
	b.Engine.Push()
	r.block(begun)
	b.Stats.produceWaits.admission.Add(int64(b.Clock.Steady() - began))
	return permit{turn: turn, waited: true}
}

// turnWait returns how long after the request's arrival a batch stops waiting. Without idempotence that is the client's
// timeout, because a retry would store the batch twice.
func (op *produceOp) turnWait(records []byte) time.Duration {
	idempotent := len(records) >= batch.HeaderSize && batch.Batch(records).HasProducer()
	if idempotent || op.acks == 0 {
		return maxTurnWait
	}

	timeout := millis(op.r.Body.(*kmsg.ProduceRequest).TimeoutMillis)
	return min(max(timeout, leastProduceWait), maxTurnWait)
}

// end returns the offset after the batch, or 0 if the log has not grown.
func (w *written) end() kafkaproto.Offset {
	if w.err != nil || w.res.Duplicate {
		return 0
	}
	return w.res.End
}
