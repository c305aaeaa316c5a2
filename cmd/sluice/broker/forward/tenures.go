package forward

import (
	"math"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Window is how long a former leader passes batches on. At their defaults, clients refresh their metadata within it.
// Each batch renews it, because sarama stays with a broker until it gets an error.
const Window = 15 * time.Minute

// never is a time that has not come, such as the end of a present tenure.
const never = time.Duration(math.MaxInt64)

// Tenures remembers when this broker stopped leading each partition, also one whose replica has moved away. Its times
// are monotonic.
type Tenures struct {
	mu    sync.Mutex
	ended map[kafkaproto.PartitionID]time.Duration
}

// NewTenures returns Tenures that know no partition.
func NewTenures() *Tenures { return &Tenures{ended: make(map[kafkaproto.PartitionID]time.Duration)} }

// Note takes a change of a local replica's leadership.
func (t *Tenures) Note(id kafkaproto.PartitionID, leads bool, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if leads {
		t.ended[id] = never
	} else if t.ended[id] == never {
		t.ended[id] = now
	}
}

// Assume counts a partition as led until now, unless it is known to be led. A broker that starts does not know which of
// its replicas it led before, and one that forwards still has a producer.
func (t *Tenures) Assume(id kafkaproto.PartitionID, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended[id] != never {
		t.ended[id] = now
	}
}

// Forget removes the partitions of a deleted topic.
func (t *Tenures) Forget(topic kafkaproto.TopicID, partitions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := range int32(partitions) {
		delete(t.ended, kafkaproto.PartitionID{Topic: topic, Partition: n})
	}
}

func (t *Tenures) recent(id kafkaproto.PartitionID, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	ended, led := t.ended[id]
	return led && now-Window < ended
}
