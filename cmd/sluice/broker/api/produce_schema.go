package api

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/validation"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// admit is batch.Admit with the topic's schema validation. A producer may have registered its schema through another
// broker a moment ago, so a schema counts as unregistered only after a refresh of the metadata. The connection's reader
// waits for that, so that later requests do not overtake this one.
func (op *produceOp) admit(t *Topic, n int32, records []byte, check batch.Check) (batch.Admitted, []batch.RecordError, error) {
	id, postponed := t.PartitionID(n), &op.r.Info().postponed
	if postponed.precedes(id, records, check.NowMs) {
		return batch.Admitted{}, nil, kafkaproto.Faultf(kerr.NotEnoughReplicas, "an earlier batch of this producer must be sent again first")
	}
	check.Request, check.Partition = op.context(), kafkaproto.TopicPartition{Topic: t.Name, Partition: n}
	for final := op.refresh.done.Load(); ; final = true {
		admitted, perRecord, unregistered, err := op.admitOnce(t, records, check)
		if errors.Is(err, memory.ErrFull) {
			postponed.add(id, records, op.b.nowMs())
			return batch.Admitted{}, nil, kafkaproto.Faultf(kerr.NotEnoughReplicas, "%v", err)
		}
		if !unregistered {
			return admitted, perRecord, err
		}
		if failure := op.refresh.await(op.r); failure != nil {
			postponed.add(id, records, op.b.nowMs())
			return batch.Admitted{}, nil, kafkaproto.Faultf(kerr.NotEnoughReplicas,
				"a record names a schema that this broker does not know, and the metadata cannot be refreshed: %v", failure)
		}
		if final {
			return admitted, perRecord, err
		}
	}
}

func (op *produceOp) admitOnce(t *Topic, records []byte, check batch.Check) (_ batch.Admitted, _ []batch.RecordError, unregistered bool, _ error) {
	ctx, rules := check.Request, t.Config.Validation
	if rules == (config.Validation{}) {
		admitted, perRecord, err := batch.Admit(records, check)
		return admitted, perRecord, false, err
	}
	if rules.Payload {
		turn, err := memory.Validations.ReserveFor(ctx, 1)
		if err != nil {
			return batch.Admitted{}, nil, false, err
		}
		defer turn.Release()
	}
	v := &validation.Batch{Topic: t.Name, Rules: rules, Image: op.b.Controller.Image(), Compile: op.b.Schemas.For(ctx), Request: ctx}
	if op.b.Authorizer != nil {
		v.MayRead = func(d *meta.Schema) bool { return op.b.Registry.MayRead(v.Image, op.r.actor(), d) }
	}
	check.Validator = v
	admitted, perRecord, err := batch.Admit(records, check)
	return admitted, perRecord, v.Unregistered, err
}

// context ends with the connection, unless the producer expects no response: it may then disconnect after sending.
func (op *produceOp) context() context.Context {
	if op.acks == 0 {
		return (*detached)(op.r.Conn)
	}
	return op.r.Conn.Context()
}

// detached is context.WithoutCancel for the context of a connection, without an allocation.
type detached server.Conn

func (*detached) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*detached) Done() <-chan struct{}       { return nil }
func (*detached) Err() error                  { return nil }
func (d *detached) Value(key any) any         { return (*server.Conn)(d).Context().Value(key) }

// schemaRefreshWait bounds the wait for a refresh, well below the request timeout of clients. A refresh takes two round
// trips, and may wait for the one before it.
const schemaRefreshWait = 5 * time.Second

// schemaRefresh is the one refresh of a produce request.
type schemaRefresh struct {
	once sync.Once
	done atomic.Bool
	err  error
}

func (r *schemaRefresh) await(req *Request) error {
	b := req.broker
	r.once.Do(func() {
		b.Engine.Push() // the request's earlier batches need not wait
		result := make(chan error, 3)
		defer b.Clock.AfterFunc(schemaRefreshWait, func() { result <- kerr.RequestTimedOut }).Stop()
		stop := req.whenFrameIsNeeded(func() { result <- memory.ErrFull })
		defer stop()

		b.Schemas.Refresh(func(err error) { result <- err })
		r.err = b.receive(result)
		r.done.Store(true)
	})
	return r.err
}

// postponedMs is how long a batch holds back its successors. Its producer may send it again on another connection.
const postponedMs = 10_000

// postponedBatches has the idempotent batches of a connection that must be sent again, because a refresh or a wait
// for memory failed. A partition accepts any sequence number from a producer that it does not know, so the next batch
// could overtake one.
type postponedBatches struct {
	used atomic.Bool
	mu   sync.Mutex
	of   map[kafkaproto.PartitionID]postponedBatch
}

type postponedBatch struct {
	batch.Header
	untilMs int64
}

func (p *postponedBatches) add(id kafkaproto.PartitionID, records []byte, nowMs int64) {
	h, err := batch.PeekHeader(records)
	if err != nil || !h.HasProducer() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == nil {
		p.of = make(map[kafkaproto.PartitionID]postponedBatch)
	}
	p.of[id] = postponedBatch{h, nowMs + postponedMs}
	p.used.Store(true)
}

// precedes reports whether a postponed batch must be written before records.
func (p *postponedBatches) precedes(id kafkaproto.PartitionID, records []byte, nowMs int64) bool {
	if !p.used.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	first, ok := p.of[id]
	if !ok {
		return false
	}
	h, err := batch.PeekHeader(records)
	if err == nil && nowMs < first.untilMs && h.ProducerID == first.ProducerID && h.ProducerEpoch == first.ProducerEpoch &&
		h.BaseSequence > first.BaseSequence {
		return true
	}
	delete(p.of, id)
	return false
}
