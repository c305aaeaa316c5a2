package enlist

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/internal/peer"
)

const (
	// Method is the call that carries an AddPartitionsToTxnRequest, answered by Handle.
	Method uint16 = 0x301
	// callVersion is the version of that request between brokers.
	callVersion = 5

	// holdFor is how long the coordinator holds a request while the previous transaction is being ended. That takes two
	// round trips. It need not follow a longer one: the caller repeats the request until its own timeout.
	holdFor = 500 * time.Millisecond

	// maxCalls bounds the calls in flight to one broker. The transport accepts 128, and held requests must leave room for
	// the markers that they wait for.
	maxCalls = 112
	// maxSlowCalls is the limit for a Request that is Slow, so that other transactions keep a part of maxCalls.
	maxSlowCalls = 64
)

// Options is what an Enlister is made of.
type Options struct {
	// Coordinator is this broker's own.
	Coordinator *coordinator.Service
	// Find gives the broker that coordinates a transactional id; here: it is this one. The error carries a
	// Kafka code.
	Find func(id string) (n kafkaproto.NodeID, here bool, err error)
	Call func(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
	// Ask, if set, replaces the blocking call to another broker. It calls done once, after it has returned.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
}

// Enlister asks coordinators. All methods may be called by any goroutine.
type Enlister struct {
	o     Options
	peers *peer.Caller

	mu    sync.Mutex
	calls map[kafkaproto.NodeID]inFlight
}

// inFlight counts the calls to one broker.
type inFlight struct{ all, slow int }

// New makes an Enlister.
func New(o Options) *Enlister {
	return &Enlister{o: o, peers: peer.NewCaller(o.Call, o.Ask), calls: make(map[kafkaproto.NodeID]inFlight)}
}

// Close ends the questions that are on their way.
func (e *Enlister) Close() { e.peers.Close() }

// Request is one question.
type Request struct {
	ID         string
	Producer   coord.Producer
	Partitions []kafkaproto.TopicPartition
	// Version is the client's transaction.version: from 2 on the partitions are added, below they must have
	// been added before.
	Version int16
	// Slow means that the previous transaction's markers usually wait for object storage. It is not sent.
	Slow bool
}

// Enlist calls done once: with nil when all partitions are part of the transaction, durably. INVALID_TXN_STATE:
// they are not, and the client should have added them. Other errors are the coordinator's.
func (e *Enlister) Enlist(r Request, done func(error)) {
	n, here, err := e.o.Find(r.ID)
	switch {
	case err != nil:
		done(err)
	case here:
		e.local(r, done)
	case !e.beginCall(n, r.Slow):
		done(kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "too many requests are waiting for the coordinator on node %d", n))
	default:
		e.remote(n, r, func(err error) {
			e.endCall(n, r.Slow)
			done(err)
		})
	}
}

// beginCall counts a call to a broker, unless maxCalls are in flight.
func (e *Enlister) beginCall(to kafkaproto.NodeID, slow bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	calls := e.calls[to]
	if calls.all >= maxCalls || slow && calls.slow >= maxSlowCalls {
		return false
	}

	calls.all++
	if slow {
		calls.slow++
	}
	e.calls[to] = calls
	return true
}

func (e *Enlister) endCall(to kafkaproto.NodeID, slow bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	calls := e.calls[to]
	calls.all--
	if slow {
		calls.slow--
	}
	e.calls[to] = calls
}

// local asks this broker's own coordinator.
func (e *Enlister) local(r Request, done func(error)) {
	if r.Version >= 2 {
		e.o.Coordinator.Add(holdFor, r.ID, r.Producer, r.Partitions, r.Version, done)
		return
	}
	e.o.Coordinator.Verify(r.ID, r.Producer, r.Partitions, func(in []bool, err error) {
		for i := range in {
			if !in[i] && err == nil {
				err = kafkaproto.Faultf(kerr.InvalidTxnState, "%s was not added to the transaction of %q", r.Partitions[i], r.ID)
			}
		}
		done(err)
	})
}

// remote asks the coordinator on another broker, in as many calls as the partitions need.
func (e *Enlister) remote(to kafkaproto.NodeID, r Request, done func(error)) {
	n := min(len(r.Partitions), peer.MaxPartitions)
	t := kmsg.NewAddPartitionsToTxnRequestTransaction()
	t.TransactionalID, t.ProducerID, t.ProducerEpoch = r.ID, int64(r.Producer.ID), int16(r.Producer.Epoch)
	t.VerifyOnly = r.Version < 2
	for _, p := range r.Partitions[:n] {
		t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: p.Topic, Partitions: []int32{p.Partition}})
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = callVersion, []kmsg.AddPartitionsToTxnRequestTransaction{t}
	e.peers.Send(to, Method, req.AppendTo(nil), func(body []byte, err error) {
		if err = r.result(to, body, err); err != nil || n == len(r.Partitions) {
			done(err)
			return
		}
		r.Partitions = r.Partitions[n:]
		e.remote(to, r, done)
	})
}

// result converts the outcome of a call into an error with a Kafka code.
func (r *Request) result(to kafkaproto.NodeID, body []byte, err error) error {
	if err != nil {
		return kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the coordinator of %q, node %d, does not respond: %v", r.ID, to, err)
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	resp.Version = callVersion
	if err := resp.ReadFrom(body); err != nil {
		return kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the coordinator of %q, node %d, sent an invalid response: %v", r.ID, to, err)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// Handle answers Method for another broker: one transaction, with one error for all of its partitions.
func (e *Enlister) Handle(ctx context.Context, body []byte) ([]byte, error) {
	return task.Await(ctx, func(reply func([]byte, error)) { e.Serve(body, reply) })
}

// Serve is the non-blocking form of Handle.
func (e *Enlister) Serve(body []byte, reply func([]byte, error)) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version = callVersion
	if err := req.ReadFrom(body); err != nil {
		reply(nil, fmt.Errorf("partitions of a transaction: %w", err))
		return
	}
	if len(req.Transactions) != 1 {
		reply(nil, fmt.Errorf("got partitions of %d transactions, expected one", len(req.Transactions)))
		return
	}
	t := &req.Transactions[0]
	r := Request{ID: t.TransactionalID, Version: 2, Producer: coord.Producer{
		ID: kafkaproto.ProducerID(t.ProducerID), Epoch: kafkaproto.ProducerEpoch(t.ProducerEpoch),
	}}
	if t.VerifyOnly {
		r.Version = 0
	}
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			r.Partitions = append(r.Partitions, kafkaproto.TopicPartition{Topic: topic.Topic, Partition: p})
		}
	}
	e.local(r, func(err error) {
		resp := kmsg.NewPtrAddPartitionsToTxnResponse()
		resp.Version, resp.ErrorCode = callVersion, kafkaproto.Code(err)
		reply(resp.AppendTo(nil), nil)
	})
}
