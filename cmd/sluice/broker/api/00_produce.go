package api

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/replica/engine"
)

// leastProduceWait bounds a client's timeout from below: it is meant for replicas that lag, and a
// client that asks for none still gets the time that its own record takes to reach the disk.
const leastProduceWait = 5 * time.Second

// adminClientID is the only client that may write internal topics, as in Kafka (row 47).
const adminClientID = "__admin_client"

// produce answers key 0, versions 3 to 13: one batch for each partition, checked and appended as
// it came. Versions 0 to 2 are offered in ApiVersions for old librdkafka and closed like Kafka
// does.
//
// v5 brings the log start, v7 zstd, v8 errors per record, v10 the leader in error answers
// (KIP-951), v13 topic ids. acks=0 is never answered, and an error closes the connection; a former
// leader forwards its batches. acks=1 and acks=-1 respond when the batch is committed, except as awaitsReplicas says.
// ACL: Write Topic.
func (b *Broker) produce(r *Request) {
	r.countBytes()
	req := r.Body.(*kmsg.ProduceRequest)
	r.Conn.SetOneWay(req.Acks == 0)
	op := &produceOp{b: b, r: r, acks: req.Acks, resp: kmsg.NewPtrProduceResponse()}
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.ProduceRequestTopic) bool {
		return len(t.Partitions) == 0 // Kafka does not answer those
	})
	op.resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	op.pending.Store(1) // held by this function until all are appended
	op.timeline.unsynced.Store(1)
	now := b.nowMs()
	b.Stats.All.ProduceRequests.Add(1)
	timeoutMs := req.TimeoutMillis
	if req.TransactionID != nil {
		began := b.Clock.Now()
		op.txn = op.enlist(req, now)
		timeoutMs = max(timeoutMs, 0) - int32(b.Clock.Now().Sub(began).Milliseconds())
		now = b.nowMs() // The wait for the coordinator must not age a log append time.
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := &op.resp.Topics[i]
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))
		topic, err := r.authorizedTopic(acl.Write, t.Topic, t.TopicID, r.Version >= 13)
		authorized := topic
		if topic != nil {
			topic.Stats.ProduceRequests.Add(1)
		}
		if op.txn.all != nil {
			err = op.txn.all
		}
		for j := range t.Partitions {
			rp := &rt.Partitions[j]
			rp.Default()
			rp.Partition = t.Partitions[j].Partition
			rp.BaseOffset, rp.LogAppendTime, rp.LogStartOffset = -1, -1, -1
			records := t.Partitions[j].Records
			var turn permit
			if err == nil {
				r.watchBatch(topic, records)
				turn = op.awaitTurn(topic, rp.Partition, records, now)
			}
			if turn.waited { // The topic may have been closed or changed meanwhile.
				now = b.nowMs()
				topic, err = r.authorizedTopic(acl.Write, t.Topic, t.TopicID, r.Version >= 13)
			}
			if err != nil {
				turn.end(0)
				op.refuse(rp, topic, err, nil)
				continue
			}
			end, forwarded := op.appendTo(rp, topic, records, now, req.TransactionID != nil)
			turn.end(end)
			if forwarded != nil { // The turn has ended first, because the forwarded batches may need one here.
				b.Engine.Push()
				r.block(forwarded)
				now = b.nowMs()
				topic, err = r.authorizedTopic(acl.Write, t.Topic, t.TopicID, r.Version >= 13)
			}
		}
		op.noteWrite(authorized, t, rt)
	}
	op.finishAppend(timeoutMs)
}

// produceOp is one produce request waiting for its partitions to be committed.
type produceOp struct {
	b    *Broker
	r    *Request
	resp *kmsg.ProduceResponse
	txn  enlisted

	refresh schemaRefresh

	pending atomic.Int32
	failed  atomic.Bool // any partition has an error: acks=0 closes
	timer   clock.Timer

	mu       sync.Mutex // guards resp's partitions once commits come in, and done
	answered bool

	acks     int16
	timeline produceTimeline
}

// written is what came of an attempt to append a batch.
type written struct {
	p          *engine.Partition
	res        engine.AppendResult
	logStart   kafkaproto.Offset // -1: the log was not looked at
	appendTime int64
	grown      int // by the topic's compression.type
	err        error
	perRecord  []batch.RecordError
}

// appendTo checks and appends one partition's batch; the answer's part is filled in at once, by the commit, or
// when the partition has a leader. It returns the offset after the batch, or 0 if it has appended nothing.
// forwarded is the result of forward, or nil.
func (op *produceOp) appendTo(
	rp *kmsg.ProduceResponseTopicPartition, t *Topic, records []byte, now int64, inTxn bool,
) (end kafkaproto.Offset, forwarded <-chan struct{}) {
	id := t.PartitionID(rp.Partition)
	if op.followsForwarded(id) && op.mayForward(t, id, records, inTxn) {
		return 0, op.forward(rp, t, records, now)
	}
	if op.joinsLine(id) {
		op.await(rp, t, records, now, inTxn, false)
		return 0, nil
	}
	w := op.write(t, rp.Partition, records, now, inTxn)
	if errors.Is(w.err, kerr.NotLeaderForPartition) && op.mayForward(t, id, records, inTxn) { // A transfer is under way.
		return 0, op.forward(rp, t, records, now)
	}
	if op.acks != 0 && errors.Is(w.err, kerr.NotLeaderForPartition) && op.b.electing(id) {
		op.await(rp, t, records, now, inTxn, op.b.leads(id))
		return 0, nil
	}
	op.settle(rp, t, w)
	if w.grown > 0 {
		op.r.Info().writer.Owe(w.grown)
	}
	return w.end(), nil
}

// write appends one batch. Its sync waits for Engine.Push, so that a request needs one for all its partitions.
func (op *produceOp) write(t *Topic, n int32, records []byte, now int64, inTxn bool) (w written) {
	w.logStart = -1
	if w.p, w.err = op.admissible(t, n); w.err != nil {
		return w
	}
	defer func() { excuseIfFinal(w.p, records, w.err) }()
	var header [batch.HeaderSize]byte // Admit and Append patch it in place
	copy(header[:], records)
	adm, perRecord, err := op.admit(t, n, records, op.checkFor(t, now, inTxn))
	if err != nil {
		if !errors.Is(err, kerr.CorruptMessage) && !errors.Is(err, kerr.UnsupportedCompressionType) {
			w.logStart = w.p.LogStart() // the log was looked at, as Kafka tells
		}
		w.err, w.perRecord = err, perRecord
		return w
	}
	w.logStart, w.appendTime = w.p.LogStart(), adm.AppendTime
	if w.err = checkCoordinatorRecords(op.context(), t, adm.Batch); w.err != nil {
		return w
	}
	if w.err = checkStrictOrder(t, adm.Batch); w.err != nil {
		return w
	}
	awaits := op.awaitsReplicas(t)
	o := engine.AppendOptions{
		NowMs: now, All: op.acks == -1, Majority: awaits && op.acks == 1, Acknowledged: !awaits, More: true, Memory: op.r,
	}
	if adm.Batch.IsTransactional() {
		if w.err = op.txn.errs[w.p.TP()]; w.err != nil {
			return w
		}
		o.Producer = producer.CheckOptions{Verify: true, Guard: op.txn.guards[w.p.TP()]}
	}
	o.Producer.Sender = op
	o.Producer.WholeHistory = op.hasWholeHistory(t, w.p, adm.Batch)
	if w.res, w.err = w.p.Append(adm.Batch, o); w.err != nil {
		copy(records, header[:]) // as it came: it may be tried again
		return w
	}
	op.b.Stats.produced(t, len(records), int(adm.Batch.Count()))
	w.logStart = w.res.LogStart
	w.grown = len(adm.Batch) - len(records)
	if w.res.Duplicate {
		t.Stats.DuplicateBatches.Add(1)
		w.appendTime = w.res.AppendTime
	}
	return w
}

// awaitsReplicas reports whether the response means that a majority has synced the batch. Many clients default to acks=1,
// so only a setting of the topic itself gives them Kafka's early response.
func (op *produceOp) awaitsReplicas(t *Topic) bool {
	return op.acks == -1 || (op.acks == 1 && !t.Config.EarlyAcks)
}

// settle fills in what came of a batch, and waits for its commit where the client does.
func (op *produceOp) settle(rp *kmsg.ProduceResponseTopicPartition, t *Topic, w written) {
	wait := w.err == nil && (op.awaitsReplicas(t) || op.acks == 1 && w.p.SoleVoter())
	op.mu.Lock()
	if !op.answered {
		rp.LogStartOffset = int64(w.logStart)
		if w.err == nil {
			rp.BaseOffset, rp.LogAppendTime, rp.ErrorCode = int64(w.res.BaseOffset), w.appendTime, 0
		}
		if wait {
			rp.ErrorCode = kerr.RequestTimedOut.Code // until the commit says better
		}
	}
	op.mu.Unlock()
	if w.err != nil {
		op.refuse(rp, t, w.err, w.perRecord)
		op.awaitStepDown(rp, t, w.err)
	} else if wait {
		op.pending.Add(1)
		op.timeline.noteWait(!w.p.SoleVoter())
		w.p.WhenAppended(w.res.ObservedBy(op), func(err error) { op.committed(rp, err) })
	}
}

// admissible is what is checked before the batch itself.
func (op *produceOp) admissible(t *Topic, n int32) (*engine.Partition, error) {
	p, err := t.led(n)
	forbidden := t.Internal && op.r.ClientID != adminClientID // on followers too, as in Kafka
	switch {
	case t.readOnly() != nil:
		return nil, t.readOnly()
	case err != nil && !(forbidden && errors.Is(err, kerr.NotLeaderForPartition)):
		return nil, err
	case op.acks < -1 || op.acks > 1:
		return nil, kafkaproto.Faultf(kerr.InvalidRequiredAcks,
			"acks is %d, and must be -1, 0 or 1", op.acks)
	case t.Name == meta.SchemasTopic:
		return nil, kafkaproto.Faultf(kerr.InvalidTopicException, "only the schema registry writes to topic %s", t.Name)
	case forbidden:
		return nil, kafkaproto.Faultf(kerr.InvalidTopicException,
			"topic %s is internal", t.Name)
	}
	return p, nil
}

// checkFor is Topic.check for this request, with an allowance for the broker's clock.
func (op *produceOp) checkFor(t *Topic, now int64, inTxn bool) batch.Check {
	check := t.check(now, op.r.Version, inTxn)
	if ahead, _ := clock.Skew(op.b.Clock); ahead > clock.MaxSkew { // The majority's time may be the outdated one.
		check.AfterMaxMs = max(check.AfterMaxMs, check.AfterMaxMs+ahead.Milliseconds()) // The sum overflows without a limit.
	}
	return check
}

// check is what the topic demands of a batch.
func (t *Topic) check(now int64, version int16, inTxn bool) batch.Check {
	c := t.Check
	c.NowMs, c.Version, c.TransactionalID = now, version, inTxn
	return c
}

// refuse fills in the answer for a batch of which nothing is in the log.
func (op *produceOp) refuse(
	rp *kmsg.ProduceResponseTopicPartition, t *Topic, err error, perRecord []batch.RecordError,
) {
	if first := !op.failed.Swap(true); first {
		op.paceRetry(t, rp.Partition, err)
	}
	op.b.Stats.produceFailed(t)
	op.r.topicRejected(t, err)
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.answered {
		return
	}
	rp.ErrorCode, rp.ErrorMessage = retriedCode(kmsg.Produce, kafkaproto.Code(err)), kafkaproto.Message(err)
	for _, e := range perRecord {
		re := kmsg.NewProduceResponseTopicPartitionErrorRecord()
		re.RelativeOffset, re.ErrorMessage = e.Index, &e.Message
		rp.ErrorRecords = append(rp.ErrorRecords, re)
	}
	if rp.ErrorCode == kerr.KafkaStorageError.Code || errors.Is(err, kerr.KafkaStorageError) {
		op.b.appendFailed(t, rp.Partition, err)
		op.b.writeFailed(t, rp.Partition, err)
	}
}

// appendFailed logs a failed append, one a second: with a full disk every request fails.
func (b *Broker) appendFailed(t *Topic, partition int32, err error) {
	now, last := b.nowMs(), b.failedMs.Load()
	if now-last < 1000 && now >= last || !b.failedMs.CompareAndSwap(last, now) {
		b.failedSkipped.Add(1)
		return
	}
	name := ""
	if t != nil {
		name = t.Name
	}
	b.Log.Error("append failed; the producer receives KAFKA_STORAGE_ERROR; check the disk and its free space",
		"topic", name, "partition", partition, "skipped", b.failedSkipped.Swap(0), "error", err)
}

// committed is called once for each appended partition whose commit the request waits for.
func (op *produceOp) committed(rp *kmsg.ProduceResponseTopicPartition, err error) {
	op.mu.Lock()
	if !op.answered {
		rp.ErrorCode, rp.ErrorMessage = retriedCode(kmsg.Produce, kafkaproto.Code(err)), kafkaproto.Message(err)
		if err != nil {
			rp.BaseOffset = -1
		}
	}
	op.mu.Unlock()
	op.done()
}

// done is called for each partition that the answer has waited for.
func (op *produceOp) done() {
	if op.pending.Add(-1) == 0 {
		op.answer()
	}
}

// finishAppend is called when everything is appended: the frame is done with, and the answer goes
// out now or with the last commit, or says REQUEST_TIMED_OUT for what is not committed in time
// (the records stay, row 12).
func (op *produceOp) finishAppend(timeoutMs int32) {
	op.b.Engine.Push()
	if op.acks == 0 && op.pending.Load() == 1 {
		op.endWithoutAcks()
		op.r.Recycle()
		return
	}
	op.noteAppended()
	op.timeline.unsynced.Add(-1)
	waits := op.pending.Load() > 1
	if waits || !op.r.place.wasFirst {
		// The answer is built after the frame is gone: the names must not alias it (A4).
		for i := range op.resp.Topics {
			op.resp.Topics[i].Topic = string([]byte(op.resp.Topics[i].Topic))
		}
	}
	if waits {
		op.mu.Lock()
		op.timer = op.b.Clock.AfterFunc(max(millis(timeoutMs), leastProduceWait), op.answer)
		op.mu.Unlock()
	}
	op.done()
	op.r.Recycle()
}

// endWithoutAcks ends a request with acks=0. Its client learns of a failure only from the closed connection.
func (op *produceOp) endWithoutAcks() {
	failed := op.failed.Load()
	if failed {
		op.listDropped()
	}

	if failed && !op.droppedByShutdown() {
		op.r.Close("produce with acks=0 failed")
	} else {
		op.r.Nothing()
	}
}

// answer sends the response once; partitions still uncommitted at that time have timed out.
func (op *produceOp) answer() {
	op.mu.Lock()
	if op.answered {
		op.mu.Unlock()
		return
	}
	op.answered = true
	if op.timer != nil {
		op.timer.Stop()
	}
	op.mu.Unlock()
	if op.acks == 0 {
		op.endWithoutAcks()
		return
	}
	op.countWaits()
	op.sendResponse()
}
