package api

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
)

// retryPause stretches ten attempts over three of a client's periodic Metadata requests. It need not follow the distance.
const retryPause = 1500 * time.Millisecond

// retryWithin is the longest time between two rejections of one send. It holds retryPause, a client's backoff and any round trip.
const retryWithin = 10 * time.Second

// paceRetry delays the response to a producer that came to the wrong broker while a replica is unreachable. Its metadata may
// come from that replica's broker, and its version cannot be told the leader. The caller holds a count of op.pending.
func (op *produceOp) paceRetry(t *Topic, partition int32, err error) {
	b := op.b
	misled := t != nil && op.acks != 0 && op.r.needsGuess() && errors.Is(err, kerr.NotLeaderForPartition)
	if !misled || b.Peers == nil || b.draining.Load() || !b.partitionFacts(t.PartitionID(partition)).MissesReplica() {
		return
	}

	// Most clients refresh their metadata after the first rejection.
	now := b.Clock.Steady()
	until := op.r.Info().activity.referral.misledUntil.Swap(int64(now + retryWithin))
	if int64(now) < until {
		op.pending.Add(1)
		b.Clock.AfterFunc(retryPause, op.done)
	}
}

// stepDownWithin covers the two election timeouts after which a leader without a majority has stepped down. No round trip
// is part of it.
const stepDownWithin = 2500 * time.Millisecond

// awaitStepDown delays the rejection by a leader that is cut off, until it can name a successor. The caller holds
// a count of op.pending.
func (op *produceOp) awaitStepDown(rp *kmsg.ProduceResponseTopicPartition, t *Topic, err error) {
	b := op.b
	if !op.awaitsReplicas(t) || !errors.Is(err, kerr.NotEnoughReplicas) {
		return
	}
	id := t.PartitionID(rp.Partition)
	if !referral.AwaitsStepDown(op.r.referralClient(), b.partitionFacts(id)) {
		return
	}

	op.pending.Add(1)
	retries := b.retriesFor(stepDownWithin)
	var look func()
	look = func() {
		if _, notLeader := t.led(rp.Partition); notLeader != nil {
			op.committed(rp, notLeader)
		} else if !b.cutOffFrom(id) || !retries.schedule(op.r, look) {
			op.done()
		}
	}
	look()
}
