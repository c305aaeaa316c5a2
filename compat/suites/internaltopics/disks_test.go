package internaltopics

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestIdleTopicsEraseOnEveryReplica writes nothing after a deletion, so the Raft groups are quiescent when the limits pass.
func TestIdleTopicsEraseOnEveryReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "log.cleaner.backoff.ms=200", "log.retention.check.interval.ms=500")
		s.Sluice("topic create compacted -p 1 -r 3 -c cleanup.policy=compact -c max.compaction.lag.ms=3000 -c delete.retention.ms=1000")
		s.Sluice("topic create expiring -p 1 -r 3 -c retention.ms=5000")
		s.Sluice("topic create rolling -p 1 -r 3 -c segment.ms=4000")
		s.Healthy()
		client := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, r := range []*kgo.Record{
			{Topic: "compacted", Key: []byte("personal key"), Value: []byte("personal value")},
			{Topic: "compacted", Key: []byte("other"), Value: []byte("stays")},
			{Topic: "compacted", Key: []byte("personal key")},
			{Topic: "expiring", Value: []byte("personal value")},
			{Topic: "rolling", Value: []byte("stays")},
		} {
			s.Must(client.ProduceSync(t.Context(), r).FirstErr())
		}
		for broker := 1; broker <= 3; broker++ {
			s.Eventually(func() error {
				for _, topic := range []string{"compacted", "expiring", "rolling"} {
					names, _ := filepath.Glob(s.Path(broker, topic+"-0", "*.log*"))
					var stored []byte
					for _, name := range names {
						content, err := os.ReadFile(name)
						if err != nil {
							return err
						}
						stored = append(stored, content...)
					}
					first := filepath.Base(slices.Max(append(names, ""))) == "00000000000000000000.log"
					if first || bytes.Contains(stored, []byte("personal")) || bytes.Contains(stored, []byte("stays")) == (topic == "expiring") {
						return fmt.Errorf("broker %d has %q in %v", broker, stored, names)
					}
				}
				return nil
			})
		}
		s.Await(`^stays\n$`, "consume compacted -e -q")
		s.Sluice("topic alter compacted --unset max.compaction.lag.ms") // The next pass would remove the empty batch.
		s.Sluice("produce compacted -K:", "new:later")
		s.Eventually(func() error { return fetchesRecord(s, "compacted", 2) })
		s.Await(`^stays\nlater\n$`, "consume compacted -e -q")
	})
}

// fetchesRecord requires that a fetch returns more than the empty batch of an erased record, past which kafkajs and
// kafka-go do not advance.
func fetchesRecord(s *site.Site, topic string, offset int64) error {
	const emptyBatch = 61
	client := s.Connect(kgo.MaxVersions(kversion.V2_8_0()), kgo.SeedBrokers(s.Leader(topic).Address()))
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(s.T.Context(), client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	if p := resp.Topics[0].Partitions[0]; len(p.RecordBatches) <= emptyBatch {
		return fmt.Errorf("offset %d: error %d and %d bytes", offset, p.ErrorCode, len(p.RecordBatches))
	}
	return nil
}

// TestFullBrokerGetsNoNewPartitions makes a disk full with a reserve that exceeds it.
func TestFullBrokerGetsNoNewPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "sluice.balancer.enable=false")
		full := cluster.New(t, cluster.Options{ReadyWithin: site.Patience, Args: []string{"--seeds", s.Brokers[0].Peer()}, Overrides: []string{
			"node.id=4", "sluice.peer.listener=" + cluster.FreeAddress(t), "sluice.balancer.enable=false",
			"sluice.disk.reserve.bytes=1000000000000000000",
		}})
		cluster.StartAll(t, []*cluster.Broker{full})
		client, attempt := s.Connect(kgo.MetadataMinAge(50*time.Millisecond)), 0
		s.Poll("four brokers", func() bool {
			known, err := site.Metadata(t.Context(), client)
			return err == nil && len(known.Brokers) == 4
		})
		admin := kadm.NewClient(client)
		s.Eventually(func() error { // The controller learns of the disk a moment after the broker has registered.
			attempt++
			name := fmt.Sprint("new", attempt)
			if _, err := admin.CreateTopic(t.Context(), 4, 1, nil, name); err != nil {
				return err
			}
			var topics kadm.TopicDetails
			s.Poll("the new topic", func() bool {
				topics, _ = admin.ListTopics(t.Context(), name)
				return len(topics[name].Partitions) == 4
			})
			for _, p := range topics[name].Partitions {
				if slices.Contains(p.Replicas, 4) {
					return fmt.Errorf("partition %d is on the full broker", p.Partition)
				}
			}
			return nil
		})
	})
}
