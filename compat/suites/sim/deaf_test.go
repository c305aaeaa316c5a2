package sim

import (
	"fmt"
	"testing"
	"testing/cryptotest"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// TestDeafController checks that a controller that can send but not receive does not claim its two-replica partitions.
// It would never receive the grant, and the other replica could no longer continue.
func TestDeafController(t *testing.T) {
	for _, level := range []feature.Level{feature.Level5, feature.Level6} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			seed := 4 * uint64(level-1)
			cryptotest.SetGlobalRandom(t, seed)
			w := New(t, seed)
			defer w.close()
			if got := w.newest.FeatureLevel(); got != level {
				t.Fatalf("seed %d selects level %d", seed, got)
			}
			w.healing = true
			deaf := w.broker(w.brokers[0].controller.Leadership().Leader)
			other := w.brokers[int(deaf.node)%len(w.brokers)]
			var topic kafkaproto.TopicID
			w.create([]meta.NewTopic{{Name: "pairs", Partitions: -1, Replication: -1,
				Config:     []meta.ConfigValue{{Name: "min.insync.replicas", Value: new("1")}},
				Assignment: []meta.Assignment{{Replicas: []kafkaproto.NodeID{deaf.node, other.node}}},
			}}, func(_ int, id kafkaproto.TopicID) { topic = id })
			hasVoters := func(n int) func() bool {
				return func() bool {
					p := other.engine.ByID(kafkaproto.PartitionID{Topic: topic})
					return p != nil && p.Leadership().Leader >= 0 && len(p.Members().Voters) == n
				}
			}
			if !w.await(hasVoters(2)) {
				t.Fatal("the partition has no leader")
			}
			for _, b := range w.brokers {
				if b != deaf {
					w.net.Cut(b.node, deaf.node)
				}
			}
			if level < feature.Level6 { // heartbeats do not report deafness, so the other replica waits for an election first
				w.await(hasVoters(1))
			}
			if !w.await(hasVoters(1)) {
				t.Errorf("broker %d did not continue alone: %+v", other.node, w.newest.Topic("pairs").Partitions)
			}
		})
	}
}
