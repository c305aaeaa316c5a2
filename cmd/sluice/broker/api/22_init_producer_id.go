package api

import (
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// initProducerID answers key 22, versions 0 to 5: a producer id that was never given before, with
// epoch 0 (row 17, ruling 18); for a transactional id the pair of its next instance, once what the one
// before left open is aborted, which the request waits for. A prepared transaction is not: until somebody ends it
// the answer is CONCURRENT_TRANSACTIONS.
//
// v3 brings the producer's current id and epoch, v4 PRODUCER_FENCED. v6 (KIP-939) is served while
// transaction.two.phase.commit.enable is on: the next instance may keep an open transaction and end it itself.
// ACL: IdempotentWrite Cluster, or Write on any topic; Write TransactionalId, and TwoPhaseCommit for transactions
// without a timeout and to keep one.
func (b *Broker) initProducerID(r *Request) {
	req, isOld := r.Body.(*kmsg.InitProducerIDRequest)
	twoPhase := &phases.InitProducerIDRequest{}
	if !isOld {
		twoPhase = r.Body.(*phases.InitProducerIDRequest)
		req = &twoPhase.Known
	}
	answer := func(p, ongoing coord.Producer, err error) {
		if err == nil && p.Epoch == 0 {
			r.tookProducerID()
		}
		resp := phases.NewInitProducerIDResponse()
		resp.Known.ErrorCode = fencedCode(err, r.Version, 4)
		resp.Known.ProducerID, resp.Known.ProducerEpoch = int64(p.ID), int16(p.Epoch)
		if isOld {
			r.Respond(&resp.Known)
			return
		}
		resp.OngoingTxnProducerID, resp.OngoingTxnProducerEpoch = int64(ongoing.ID), int16(ongoing.Epoch)
		r.Respond(resp)
	}
	refuse := func(err error) { answer(coordinator.None, coordinator.None, err) }
	expected, timeout := coordinator.None, req.TransactionTimeoutMillis
	if r.Version >= 3 {
		expected = pairOf(req.ProducerID, req.ProducerEpoch)
	}
	if twoPhase.Enable2PC {
		timeout = coordinator.NoTimeout
	}
	off := !b.Config.Broker().Txn.TwoPhase
	switch {
	case (expected.ID == -1) != (expected.Epoch == -1), req.TransactionalID != nil && *req.TransactionalID == "",
		req.TransactionalID == nil && (twoPhase.Enable2PC || twoPhase.KeepPreparedTxn):
		refuse(kerr.InvalidRequest)
	case req.TransactionalID == nil:
		if delegated, ok := r.Conn.NetConn().(delegatedConn); ok {
			if idle, found := delegated.IdleProducer(); found {
				answer(idle, coordinator.None, nil)
				return
			}
		}
		b.PIDs.Draw(func(id kafkaproto.ProducerID, err error) {
			if err != nil {
				b.Log.Error("failed to allocate a producer id; the client will retry", "error", err)
				refuse(kerr.CoordinatorLoadInProgress) // retried by every client
				return
			}
			answer(coord.Producer{ID: id}, coordinator.None, nil)
		})
	case off && twoPhase.Enable2PC && !twoPhase.KeepPreparedTxn:
		refuse(kerr.TransactionalIDAuthorizationFailed)
	case !twoPhase.Enable2PC && !b.validTimeout(timeout):
		refuse(kerr.InvalidTransactionTimeout)
	default:
		b.Txns.Init(coordinator.InitRequest{
			ID: *req.TransactionalID, TimeoutMs: timeout, Expected: expected, Keep: twoPhase.KeepPreparedTxn,
			RecoverOnly: off && twoPhase.KeepPreparedTxn, User: r.limitedUser(),
		}, answer)
	}
}

// offered returns the API table that clients see. InitProducerId v6 stays in it after two-phase commit is turned off
// if this broker has loaded a transaction that may need it for recovery.
func (b *Broker) offered() []Row {
	if b.Txns == nil || !b.Txns.FoundTwoPhase() {
		return b.rows
	}
	row := lookup(b.rows, int16(kmsg.InitProducerID))
	if row.Max >= row.TwoPhase {
		return b.rows
	}
	if rows := recoveryRows.Load(); rows != nil {
		return *rows
	}
	rows := slices.Clone(b.rows)
	lookup(rows, row.Key).Max = row.TwoPhase
	recoveryRows.Store(&rows)
	return rows
}

// recoveryRows caches the table with InitProducerId v6, which is the same for all brokers. It is built on first use
// because a handler cannot refer to Supported without an initialization cycle.
var recoveryRows atomic.Pointer[[]Row]

// validTimeout tells whether a producer may ask for a transaction timeout. None at all is for transactions
// in two phases (KIP-939).
func (b *Broker) validTimeout(ms int32) bool {
	cfg := b.Config.Broker().Txn
	return ms > 0 && millis(ms) <= cfg.MaxTimeout || ms == coordinator.NoTimeout && cfg.TwoPhase
}
