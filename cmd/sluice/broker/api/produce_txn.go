package api

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/txn/enlist"
)

// produceAbortable is the version of Produce from which on a producer knows TRANSACTION_ABORTABLE.
const produceAbortable = 11

// The request's timeout bounds the wait for the coordinator, within these limits.
const (
	// leastEnlistWait lets a client with a tiny timeout, which is meant for lagging replicas, begin a transaction at all.
	leastEnlistWait = time.Second
	// longestEnlistWait is the usual request.timeout.ms. The request keeps its frame and the connection's reader so long.
	longestEnlistWait = 30 * time.Second
)

// stuckMarkerPause follows a request that the coordinator has held in vain. Without it, the producers behind one partition
// without a leader would occupy all calls to their coordinator.
const stuckMarkerPause = 500 * time.Millisecond

// enlisted is what came of the question whether partitions are part of a transaction.
type enlisted struct {
	guards map[kafkaproto.TopicPartition]producer.Guard
	errs   map[kafkaproto.TopicPartition]error // of those with a guard
	all    error                               // of the whole request
}

// ofOneProducer refuses a request with transactional batches of several producers, or of several epochs of one. Its
// transactional id names one transaction: the others would be open where no coordinator knows of them, for ever.
func ofOneProducer(req *kmsg.ProduceRequest) error {
	one, found := coord.Producer{}, false
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			h, err := batch.PeekHeader(req.Topics[i].Partitions[j].Records)
			if err != nil || !h.IsTransactional() || !h.HasProducer() {
				continue
			}
			p := coord.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}
			if found && p != one {
				return kafkaproto.Faultf(kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
			}
			one, found = p, true
		}
	}
	return nil
}

// enlist sees to it that the partitions of a transactional request are part of its transaction, before
// anything is written (T4 of txn/coordinator). Those in which the producer has its transaction open need no
// question, so that one comes with the first batch of a transaction alone. The connection's reader waits for
// the answer: what the producer sent behind this request must not overtake it.
//
// Markers of the transaction before may still be on their way: the coordinator answers when all are written. Until the
// request's timeout, the leader asks again if a marker has voided a guard, or if the coordinator is busy or moving.
func (op *produceOp) enlist(req *kmsg.ProduceRequest, now int64) (out enlisted) {
	if err := op.r.checkTransaction(*req.TransactionID, false); err != nil {
		return enlisted{all: err}
	}
	if err := ofOneProducer(req); err != nil {
		return enlisted{all: err}
	}

	op.awaitLeaders(req)
	q := op.question(req, now)
	if len(q.Partitions) == 0 {
		return enlisted{}
	}

	// The Java client gives up on a connection after the same timeout, so the response must come a little earlier.
	retries := op.b.retriesFor(min(max(millis(req.TimeoutMillis)/10*9, leastEnlistWait), longestEnlistWait))
	for len(q.Partitions) > 0 {
		errs := make(map[kafkaproto.TopicPartition]error)
		asked := op.b.Clock.Now()
		op.verify(q.Request, retries.until, errs)
		again := op.question(req, now)

		voided := len(errs) < len(q.Partitions) && !maps.Equal(q.guards, again.guards)
		mayRecover := enlistMayRecover(errs[q.Partitions[0]], q.Version) && op.r.ParkFrame()
		if errors.Is(errs[q.Partitions[0]], kerr.ConcurrentTransactions) && !q.Slow {
			retries.pause = min(stuckMarkerPause, op.b.Clock.Now().Sub(asked))
		}
		if (voided || mayRecover) && retries.wait(op.r) {
			next := op.question(req, now)
			if q.mayRepeatAs(next) {
				q = next
				continue
			}
			voided = true
		}

		for _, tp := range q.Partitions {
			if voided {
				errs[tp] = kerr.ConcurrentTransactions
			}
			errs[tp] = enlistFault(errs[tp], op.r.Version)
		}
		return enlisted{guards: q.guards, errs: errs}
	}
	return enlisted{}
}

// mayRepeatAs reports whether a batch may be verified again, with the guards of next. A version 1 client keeps its epoch, so
// after a marker the coordinator would verify the batch against the next transaction (G11).
func (q question) mayRepeatAs(next question) bool {
	return q.Version >= txnBumps || maps.Equal(q.guards, next.guards)
}

// awaitLeaders waits while a partition of the request is electing its leader. Other batches wait in the partition's line,
// but a transactional one can be verified only on the leader.
func (op *produceOp) awaitLeaders(req *kmsg.ProduceRequest) {
	if !op.anyElecting(req) {
		return
	}
	retries := op.b.retriesFor(op.b.atDistance(electionWithin))
	for op.anyElecting(req) {
		if !retries.wait(op.r) {
			return
		}
	}
}

func (op *produceOp) anyElecting(req *kmsg.ProduceRequest) bool {
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, err := op.b.topic(t.Topic, t.TopicID, op.r.Version >= 13)
		if err != nil {
			continue
		}
		for j := range t.Partitions {
			n := t.Partitions[j].Partition
			if _, err := topic.led(n); errors.Is(err, kerr.NotLeaderForPartition) && op.b.electing(topic.PartitionID(n)) {
				return true
			}
		}
	}
	return false
}

// verify asks the coordinator and records the error of each partition. The coordinator responds for all partitions at
// once, so a request with some that were not added to the transaction is split until those are found.
func (op *produceOp) verify(r enlist.Request, until time.Time, errs map[kafkaproto.TopicPartition]error) {
	verified := newOutcome()
	op.b.Txns.Enlister.Enlist(r, verified.set)
	switch err := op.r.awaitOutcome(verified, until, kerr.CoordinatorNotAvailable); {
	case err == nil:
	case errors.Is(err, kerr.InvalidTxnState) && r.Version < txnBumps && len(r.Partitions) > 1:
		for half := range slices.Chunk(r.Partitions, (len(r.Partitions)+1)/2) {
			r.Partitions = half
			op.verify(r, until, errs)
		}
	default:
		for _, tp := range r.Partitions {
			errs[tp] = err
		}
	}
}

// question is what the coordinator is asked, with a guard for each partition.
type question struct {
	enlist.Request
	guards map[kafkaproto.TopicPartition]producer.Guard
}

// question names the partitions of a request that do not know its transaction yet.
func (op *produceOp) question(req *kmsg.ProduceRequest, now int64) question {
	q := question{guards: make(map[kafkaproto.TopicPartition]producer.Guard)}
	q.ID, q.Version = string([]byte(*req.TransactionID)), txnVersion(op.r.Version, produceBumps) // the id lies in the frame
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, err := op.b.topic(t.Topic, t.TopicID, op.r.Version >= 13)
		if err != nil || !op.r.permits(acl.Write, acl.Topic(topic.Name)) {
			continue // as are those below, it is refused when its turn comes
		}
		for j := range t.Partitions {
			h, err := batch.PeekHeader(t.Partitions[j].Records)
			if err != nil || !h.IsTransactional() || h.IsControl() || !h.HasProducer() {
				continue
			}
			p, err := op.admissible(topic, t.Partitions[j].Partition)
			if err != nil {
				continue
			}
			guard := p.BeginVerification(producer.Batch{
				Producer: h.ProducerID, Epoch: h.ProducerEpoch, BaseSequence: h.BaseSequence, LastOffsetDelta: h.LastOffsetDelta,
				Transactional: true, Sender: op,
			}, q.Version >= txnBumps, now)
			if guard == 0 {
				continue
			}
			q.guards[p.TP()] = guard
			q.Producer = coord.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}
			q.Partitions = append(q.Partitions, p.TP())
			q.Slow = q.Slow || topic.Config.ThroughBucket
		}
	}
	return q
}

// enlistFault gives a coordinator's error as a producer of a version knows it (row 19). Old ones do not
// retry a coordinator's errors in Produce: NOT_ENOUGH_REPLICAS is retried by all, to the same broker.
func enlistFault(err error, version int16) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTxnState) && version >= produceAbortable:
		return kafkaproto.Faultf(kerr.TransactionAbortable, "%v", err)
	case errors.Is(err, kerr.ProducerFenced):
		return kafkaproto.Faultf(kerr.InvalidProducerEpoch, "%v", err)
	case errors.Is(err, kerr.ConcurrentTransactions), errors.Is(err, kerr.NotCoordinator),
		errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, kerr.CoordinatorLoadInProgress):
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "the transaction's coordinator: %v", err)
	}
	return err
}
