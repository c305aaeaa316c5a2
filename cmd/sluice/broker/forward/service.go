package forward

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Options are the parts that a Service works with. All are required.
type Options struct {
	Clock   clock.Clock
	Peers   *host.Peers
	Tenures *Tenures
	// Tasks belongs to the service, which closes it.
	Tasks *task.Group
	// Leader is host.Peers.Leader.
	Leader func(kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool)
	// Open returns the leader's side of a partition, for one round.
	Open func(kafkaproto.PartitionID) (Log, error)
}

// Service passes batches on, and appends those of other brokers. A nil Service accepts none.
type Service struct {
	o        Options
	peers    *host.Peers
	offers   offers
	boarding boarding

	passed, dropped atomic.Int64

	partitions atomic.Int32 // the length of queues, so that an ordinary write takes no lock
	mu         sync.Mutex
	queues     map[kafkaproto.PartitionID][]queued
	bytes      int64
}

// queued is a batch that has not been appended yet.
type queued struct {
	records batch.Batch
	addedAt time.Duration
	dropped func(error)
	left    chan struct{} // nil unless a reader waits for it
}

// queuedOverhead is the memory of a batch beside its bytes.
const queuedOverhead = 512

// New starts to serve the other brokers.
func New(o Options) *Service {
	s := &Service{o: o, peers: o.Peers.OwnedBy(o.Tasks), queues: make(map[kafkaproto.PartitionID][]queued)}
	s.offers.byNumber = make(map[uint64]offered)
	s.boarding.byLeader = make(map[kafkaproto.NodeID][]load)
	methodOffer.Handle(s.peers, s.receive)
	s.peers.HandleStream(streamRound, s.offers.fetch)
	return s
}

// Close drops the batches that are still queued.
func (s *Service) Close() {
	if s != nil {
		s.o.Tasks.Close()
	}
}

// Accepts reports whether this broker has led the partition, or taken a batch for it, within the Window.
func (s *Service) Accepts(id kafkaproto.PartitionID) bool {
	return s != nil && s.o.Tenures.recent(id, s.o.Clock.Steady())
}

// Holds reports whether the partition has a queue, which a direct append would overtake.
func (s *Service) Holds(id kafkaproto.PartitionID) bool {
	if s.Queues() == 0 {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queues[id]) > 0
}

// Queues returns the number of partitions that have batches to pass on.
func (s *Service) Queues() int {
	if s == nil {
		return 0
	}
	return int(s.partitions.Load())
}

// Counts returns how many batches a leader has appended, and how many were dropped or have an unknown outcome.
func (s *Service) Counts() (passed, dropped int64) {
	if s == nil {
		return 0, 0
	}
	return s.passed.Load(), s.dropped.Load()
}

// Add queues a copy of a validated batch. If that is lost, dropped is called once, on any goroutine. The caller must read
// no further batch until left is closed. left is nil while the queues have room.
func (s *Service) Add(id kafkaproto.PartitionID, records batch.Batch, dropped func(error)) (left <-chan struct{}) {
	q := queued{records: slices.Clone(records), addedAt: s.o.Clock.Steady(), dropped: dropped}
	s.o.Tenures.Assume(id, q.addedAt)

	s.mu.Lock()
	s.bytes += q.size()
	if s.bytes > memory.ForwardBytes() {
		q.left = make(chan struct{})
	}
	first := len(s.queues[id]) == 0
	s.queues[id] = append(s.queues[id], q)
	s.partitions.Store(int32(len(s.queues)))
	s.mu.Unlock()

	if first && !s.o.Tasks.Go(func(ctx context.Context) { s.send(ctx, id) }) {
		s.dropAll(id)
	}
	return q.left
}

func (q queued) size() int64 { return int64(len(q.records)) + queuedOverhead }

// head returns the batches for the next round: at least one, and more up to maxRoundBytes.
func (s *Service) head(id kafkaproto.PartitionID) []queued {
	s.mu.Lock()
	defer s.mu.Unlock()

	queue, bytes := s.queues[id], 0
	for n, q := range queue {
		bytes += len(q.records)
		if n > 0 && bytes > maxRoundBytes {
			return slices.Clone(queue[:n])
		}
	}
	return slices.Clone(queue)
}

// remove takes the first batches out of a queue. They were appended if cause is nil. It reports whether that has ended the
// queue, in which case the caller no longer owns it.
func (s *Service) remove(id kafkaproto.PartitionID, first []queued, cause error) (ended bool) {
	if cause == nil {
		s.passed.Add(int64(len(first)))
	} else {
		s.dropped.Add(int64(len(first)))
	}
	for _, q := range first {
		if cause != nil {
			q.dropped(cause)
		}
		if q.left != nil {
			close(q.left)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range first {
		s.bytes -= q.size()
	}
	clear(s.queues[id][:len(first)])
	s.queues[id] = s.queues[id][len(first):]
	ended = len(s.queues[id]) == 0
	if ended {
		delete(s.queues, id)
	}
	s.partitions.Store(int32(len(s.queues)))
	return ended
}

// dropAll ends a queue when the broker stops.
func (s *Service) dropAll(id kafkaproto.PartitionID) {
	for ended := false; !ended; {
		ended = s.remove(id, s.head(id), errStopping)
	}
}
