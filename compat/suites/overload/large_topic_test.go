//go:build synctests

package overload

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// largePartitions need three batches on each broker.
const largePartitions = 210

// creation is a cluster with slow disks that is opening the topic large. Requests go to broker 1.
type creation struct {
	*site.Site
	broker  *kgo.Broker
	created chan error
}

func beginCreation(t *testing.T) creation {
	s := site.Start(t, 3)
	s.Healthy()
	for _, b := range s.Brokers {
		bubble.SlowSyncFS(b, 500*time.Millisecond)
	}

	connect := func() *kgo.Broker { return s.Connect().SeedBrokers()[0] }
	c := creation{Site: s, broker: connect(), created: make(chan error, 1)}
	creator := connect()
	go func() { c.created <- c.create(creator, "large", largePartitions) }()

	for c.replicas(1) == 0 && len(c.created) == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	return c
}

func (c creation) create(at *kgo.Broker, topic string, partitions int32) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 3}}
	resp, err := req.RequestWith(c.T.Context(), at)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// replicas counts the directories of the topic that are not deleted.
func (c creation) replicas(broker int) int { return len(c.Files(broker, "large-*[0-9]")) }

func (c creation) wantUnfinished() {
	c.T.Helper()
	if n := c.replicas(1); n == largePartitions || len(c.created) > 0 {
		c.T.Fatalf("the creation has %d replicas and %d responses, want it in progress", n, len(c.created))
	}
}

// wantUsable checks the replicas of each broker, and writes and reads the last partition.
func (c creation) wantUsable(partitions int) {
	c.T.Helper()
	c.Eventually(func() error {
		for broker := 1; broker <= len(c.Brokers); broker++ {
			if n := c.replicas(broker); n != partitions {
				return fmt.Errorf("broker %d has %d replicas, want %d", broker, n, partitions)
			}
		}
		return nil
	})
	c.Healthy()

	record := &kgo.Record{Topic: "large", Partition: int32(partitions - 1), Value: []byte("0")}
	c.Must(c.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(c.T.Context(), record).FirstErr())
	c.Holds("large", 0, 1)
}

func TestChangesOvertakeLargeTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := beginCreation(t)
		c.Must(c.create(c.broker, "small", 1))
		c.wantUnfinished()

		const grown = largePartitions + 5
		grow := kmsg.NewPtrCreatePartitionsRequest()
		grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "large", Count: grown}}
		resp, err := grow.RequestWith(t.Context(), c.broker)
		c.Must(err)
		if n := c.replicas(1); n != grown {
			t.Errorf("CreatePartitions has responded with %d of %d replicas open", n, grown)
		}

		c.Must(cmp.Or(kerr.ErrorForCode(resp.Topics[0].ErrorCode), <-c.created))
		c.wantUsable(grown)
	})
}

func TestAddedPartitionsAreListedOnceOpen(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Sluice("topic create large -p 1 -r 3")
		s.Healthy()
		for _, b := range s.Brokers {
			bubble.SlowSyncFS(b, 2*time.Second)
		}

		c := creation{Site: s, broker: s.Connect().SeedBrokers()[0], created: make(chan error, 1)}
		creator := s.Connect().SeedBrokers()[0]
		go func() {
			grow := kmsg.NewPtrCreatePartitionsRequest()
			grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "large", Count: largePartitions}}
			_, err := grow.RequestWith(t.Context(), creator)
			c.created <- err
		}()

		list := kmsg.NewPtrMetadataRequest()
		list.Topics = []kmsg.MetadataRequestTopic{{Topic: new("large")}}
		s.Poll("the added partitions to be listed", func() bool {
			resp, err := list.RequestWith(t.Context(), c.broker)
			s.Must(err)

			partitions := resp.Topics[0].Partitions
			for _, p := range partitions {
				if p.Leader < 0 {
					t.Fatalf("partition %d of %d is listed without a leader", p.Partition, len(partitions))
				}
			}
			return len(partitions) == largePartitions
		})

		s.Must(<-c.created)
		c.wantUsable(largePartitions)
	})
}

func TestLargeTopicIsReplacedWhileItOpens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := beginCreation(t)
		c.wantUnfinished()

		deletion := kmsg.NewPtrDeleteTopicsRequest()
		deletion.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("large")}}
		resp, err := deletion.RequestWith(t.Context(), c.broker)
		c.Must(err)
		c.Must(cmp.Or(kerr.ErrorForCode(resp.Topics[0].ErrorCode), c.create(c.broker, "large", 2), <-c.created))

		c.wantUsable(2)
	})
}

func TestLargeTopicSurvivesRestartsWhileItOpens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bubble.TrackWrites(1)
		c := beginCreation(t)
		time.Sleep(700 * time.Millisecond) // One batch has its leaders, and the next is not synced.
		c.wantUnfinished()

		bubble.PowerOff(t, c.Brokers[1])
		c.Stop(3)
		c.Must(<-c.created)

		c.Start(2, 3)
		c.wantUsable(largePartitions)
		for _, b := range c.Brokers {
			if strings.Contains(b.Output(), "corrupt") {
				t.Errorf("a replica that was not open counts as corrupt:\n%s", b.Output())
			}
		}
	})
}
