//go:build synctests

package isolation

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// KafkaJS leaves its preferred replica only for another one. So a broker that stops must name one, and must not be named.
func TestRackConsumerLeavesAStoppingBroker(t *testing.T) {
	t.Parallel()
	t.Run("in its rack", func(t *testing.T) { bubble.Test(t, func(t *testing.T) { stopFollower(t, 3, 1) }) })

	// An earlier stop has sent it to a leader that has since handed over.
	t.Run("in another rack", func(t *testing.T) { bubble.Test(t, func(t *testing.T) { stopFollower(t, 2, 3) }) })
}

// stopFollower stops the broker at which a consumer of rack r3 reads. Broker 1 leads.
func stopFollower(t *testing.T, follower int, want int32) {
	s := start(t, 3)
	create(s, "t", []int32{1, 2, 3})
	end := producer(s).write(s, 1, time.Second)
	conns := map[int32]wire{1: dial(s, 1), 2: dial(s, 2), 3: dial(s, 3)}

	var at, moves atomic.Int32
	at.Store(int32(follower))

	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for t.Context().Err() == nil {
			resp, err := conns[at.Load()].request(rackFetch("r3", end))
			if err != nil {
				return
			}
			if next := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].PreferredReadReplica; next >= 0 {
				at.Store(next)
				moves.Add(1)
			}
		}
	})

	time.Sleep(6 * time.Second)
	if moves.Load() > 0 {
		t.Fatalf("the consumer was sent to broker %d before the stop", at.Load())
	}

	s.Stop(follower)
	time.Sleep(time.Second)
	if at.Load() != want || moves.Load() > 2 {
		t.Errorf("after %d moves, the consumer is at broker %d, want %d", moves.Load(), at.Load(), want)
	}
}

// rackFetch reads partition 0 of topic t as KafkaJS does.
func rackFetch(rack string, offset int64) *kmsg.FetchRequest {
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset = offset
	part.PartitionMaxBytes = 1 << 20

	return &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, SessionEpoch: -1, MinBytes: 1, MaxBytes: 1 << 20, MaxWaitMillis: 5000, Rack: rack,
		Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{part}}},
	}
}
