package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Full tells whether this broker's disk has no room for records: what is left is kept for the broker's own.
func (e *Engine) Full() bool { return e.store.LowOnSpace() }

// BrokerFull tells the same of another broker.
func (e *Engine) BrokerFull(n kafkaproto.NodeID, full bool) {
	e.brokers.mu.Lock()
	if e.brokers.full == nil {
		e.brokers.full = make(map[kafkaproto.NodeID]bool)
	}
	freed := e.brokers.full[n] && !full
	e.brokers.full[n] = full
	e.brokers.mu.Unlock()

	if freed {
		e.wakeRanked(n)
	}
}

func (e *Engine) isFull(n kafkaproto.NodeID) bool {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return e.brokers.full[n]
}

// hasRoom tells whether a broker can write this group's records.
func (r *replicated) hasRoom(n kafkaproto.NodeID) bool {
	return r.p.log.Config().Internal || !r.e.isFull(n)
}

// unsettled is what a leader has written since anything was committed.
type unsettled struct {
	bytes int64
	since int // tick
}

const (
	// unsettledMost is how much a leader without a majority takes (ruling 14): it may all be cut off again.
	unsettledMost = 64 << 20
	// unsettledTicks is how long it must have lasted: a fast writer gets as far within one slow sync.
	// Each commit restarts the count and takes one round trip, so it need not follow the distance.
	unsettledTicks = 10
)

// mayTake refuses a batch at once, whatever acks says, when too much waits for a majority that does not
// answer. The caller holds mu.
func (u *unsettled) mayTake(tp kafkaproto.TopicPartition, size, tick int, detoured bool) error {
	if u.bytes == 0 {
		u.since = tick
	}
	patience := unsettledTicks
	if detoured { // A commit may have to wait for a recall.
		patience += detourTicks
	}
	if u.bytes > unsettledMost && tick-u.since >= patience {
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "%d bytes of %s wait for a majority of its replicas", u.bytes, tp)
	}
	u.bytes += int64(size)
	return nil
}
