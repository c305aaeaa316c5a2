package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// When a broker fails, every client asks for metadata, and many ask for all of it. With 30,000 partitions, 1,000 such
// requests take seconds of CPU time, and their responses take over a gigabyte. So wide requests have slots of their own,
// which leave half of the processors to elections and small requests. They are also built no faster than their user reads
// the responses, because dropIfOverdrawn would close the connections, and the clients would only ask again.
const (
	// widePartitions is the number of partitions from which a Metadata request is wide.
	widePartitions = 1000

	// unreadLook is the pause between two looks at a user's unread responses.
	unreadLook = 100 * time.Millisecond
	// unreadPatience bounds that wait, below the request timeout of Kafka's clients.
	unreadPatience = 25 * time.Second
)

// isWide is false for Sluice's own health checks, which must not queue behind a storm.
func (b *Broker) isWide(req *kmsg.MetadataRequest) bool {
	if calls.Replicas.Has(&req.UnknownTags) {
		return false
	}

	topics := b.topics.Load()
	if asksForAllTopics(req) {
		return topics != nil && topics.partitions >= widePartitions
	}

	partitions := 0
	for i := 0; i < len(req.Topics) && partitions < widePartitions; i++ {
		asked := &req.Topics[i]
		if t, err := b.topic(unnull(asked.Topic), asked.TopicID, asked.TopicID != [16]byte{}); err == nil {
			partitions += len(t.Partitions)
		}
	}
	return partitions >= widePartitions
}

// awaitsReaders postpones the decision on a large response while its user has too many unread responses, and reports
// whether it did.
func (op *metadataOp) awaitsReaders() bool {
	r, b := op.r, op.r.broker
	if !op.large {
		return false
	}

	r.hasRoom = !memory.Responses.Overdrawn(r.memoryOwner())
	if r.hasRoom || b.draining.Load() || b.Clock.Steady()-op.arrived >= unreadPatience {
		return false
	}

	op.memory.Release()
	if !op.reserve(len(op.held)) {
		return false
	}

	b.Clock.AfterFunc(unreadLook, func() {
		if op.orphaned() {
			op.abandon()
		} else {
			op.resumeInTurn()
		}
	})
	return true
}

// decideInSlot is decide for the holder of a slot. It leaves a wide slot idle after a response was discarded for an election,
// because the next one would be discarded too, and building it would only delay that election.
func (op *metadataOp) decideInSlot() (idle time.Duration) {
	b, conn := op.r.broker, op.r.Conn
	began := b.Clock.Steady()
	if !op.decide() || op.slots != b.listings.wide || b.Scheduler != nil { // A simulation has one goroutine, which must not wait.
		return 0
	}

	idle = min(4*(b.Clock.Steady()-began), 2*longestLook)
	if idle <= 0 {
		return 0
	}

	over := make(chan struct{})
	b.Clock.AfterFunc(idle, func() { close(over) })
	select {
	case <-over:
		return idle
	case <-conn.Context().Done():
		return 0
	}
}
