package api

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// retryPause stretches ten attempts over three of a client's periodic Metadata requests. It need not follow the distance.
const retryPause = 1500 * time.Millisecond

// paceRetry delays the response to a producer that came to the wrong broker while a replica is unreachable. Its metadata may
// come from that replica's broker, and its version cannot be told the leader. The caller holds a count of op.pending.
func (op *produceOp) paceRetry(t *Topic, partition int32, err error) {
	b := op.b
	misled := t != nil && op.acks != 0 && op.r.needsGuess() && errors.Is(err, kerr.NotLeaderForPartition)
	if !misled || b.Peers == nil || b.draining.Load() || len(b.unheard(t.PartitionID(partition))) == 0 {
		return
	}

	// Most clients refresh their metadata after the first rejection.
	if op.r.Info().activity.referral.misled.Swap(true) {
		op.pending.Add(1)
		b.Clock.AfterFunc(retryPause, op.done)
	}
}
