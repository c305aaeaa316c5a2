package api

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// followsForwarded reports whether a batch with acks=0 cannot be appended here, or would overtake forwarded ones. It is
// false while the connection has batches in a line, which the batch must not overtake either.
func (op *produceOp) followsForwarded(id kafkaproto.PartitionID) bool {
	b := op.b
	if op.acks != 0 || b.Forwarder == nil || (op.r.Info().awaitingLeader.Load() > 0 && b.lines.has(id)) {
		return false
	}
	return b.Forwarder.Holds(id) || !b.leads(id)
}

// mayForward reports whether a batch with acks=0 may go to the partition's leader through this broker. A batch with a
// producer id may not, because the limits on producers need its sender.
func (op *produceOp) mayForward(t *Topic, id kafkaproto.PartitionID, records []byte, inTxn bool) bool {
	if op.acks != 0 || inTxn || !t.takesAnyProducer() || len(records) < batch.HeaderSize {
		return false
	}
	return !batch.Batch(records).HasProducer() && op.b.Forwarder.Accepts(id) && op.b.Controller.Image().FeatureLevel() >= feature.Level14
}

// takesAnyProducer is false for each topic that produceOp.admissible restricts. Neither end forwards its batches.
func (t *Topic) takesAnyProducer() bool {
	return !t.Internal && t.Name != meta.SchemasTopic && t.readOnly() == nil
}

// forward validates a batch as a direct append would, and queues it for the leader. The reader must wait for left, unless
// that is nil. A batch that is lost later closes its connection, as one that is rejected at once does.
func (op *produceOp) forward(rp *kmsg.ProduceResponseTopicPartition, t *Topic, records []byte, now int64) (left <-chan struct{}) {
	admitted, perRecord, err := op.admit(t, rp.Partition, records, op.checkFor(t, now, false))
	if err == nil {
		err = checkStrictOrder(t, admitted.Batch)
	}
	if err != nil {
		op.refuse(rp, t, err, perRecord)
		return nil
	}

	b, conn := op.b, op.r.Conn
	subject := op.r.subject(samples.BatchDropped, "", acl.Topic(t.Name))
	subject.ClientID = strings.Clone(subject.ClientID) // It outlives the frame.
	disconnect := func() {
		if !conn.DropFromBacklog() { // A shutdown still reads the connection's other batches, and then fails.
			conn.StopReading()
		}
	}
	left = b.Forwarder.Add(t.PartitionID(rp.Partition), admitted.Batch, func(cause error) {
		subject.Code = kerr.TypedErrorForCode(kafkaproto.Code(cause)).Message
		b.Stats.produceFailed(t)
		b.decide(subject, droppedReason, droppedRemedy)
		disconnect()
	})

	// Java and librdkafka look for the leader when their connection closes. A client that returns here does not.
	if !op.r.Info().activity.referral.state.OpenedIsolated && b.cutOffFrom(t.PartitionID(rp.Partition)) {
		disconnect()
	}
	return left
}

// forwardedWait bounds the waits of one round for admission. It is below the timeout of the sender's call.
const forwardedWait = 20 * time.Second

// forwardedLog appends the batches that a former leader has validated.
type forwardedLog struct {
	b        *Broker
	topic    *Topic
	p        *engine.Partition
	writer   engine.Writer
	deadline time.Duration // monotonic
}

// OpenForwarded implements forward.Options.Open. The sender tries again after NOT_LEADER_OR_FOLLOWER, so that also stands
// for a topic or partition that this broker has not heard of yet.
func (b *Broker) OpenForwarded(id kafkaproto.PartitionID) (forward.Log, error) {
	t, err := b.topic("", id.Topic, true)
	if err != nil {
		return nil, kerr.NotLeaderForPartition
	}
	if !t.takesAnyProducer() {
		return nil, kerr.InvalidTopicException
	}
	p, err := t.led(id.Partition)
	if err != nil {
		return nil, kerr.NotLeaderForPartition
	}
	return &forwardedLog{b: b, topic: t, p: p, deadline: b.Clock.Steady() + forwardedWait}, nil
}

// Append implements forward.Log.
func (l *forwardedLog) Append(ctx context.Context, size int, read func() (batch.Batch, error)) error {
	b := l.b
	turn := b.Engine.TakeTurn(l.p, engine.TurnRequest{
		Writer: &l.writer, Weight: b.Engine.Weigh(&l.writer, size, b.nowMs()), Patience: l.deadline - b.Clock.Steady(), OneWay: true,
	})
	var appended engine.AppendResult
	defer func() { turn.End(appended.End) }()

	if turn.Waits() {
		b.Engine.Push()
		if err := task.AwaitErr(ctx, func(done func(error)) { turn.WhenBegun(func() { done(nil) }) }); err != nil {
			return err
		}
	}
	records, err := read()
	if err != nil {
		return err
	}

	appended, err = l.p.Append(records, engine.AppendOptions{NowMs: b.nowMs(), Acknowledged: true, More: true})
	if err == nil {
		b.Stats.produced(l.topic, size, int(records.Count()))
	}
	return err
}

// Sync implements forward.Log.
func (l *forwardedLog) Sync() { l.b.Engine.Push() }
