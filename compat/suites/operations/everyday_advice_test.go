package operations

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestRepeatedWaitAwaitsTheRunningReassignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1")
		s.placeTopic("other", "1")
		producer := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 20 { // enough for a snapshot, which the throttle slows down
			s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}).FirstErr())
		}
		s.Sluice("config set broker follower.replication.throttled.rate=100000")
		s.Sluice("partition move t/0 --to 1,2")

		for _, line := range []string{"partition move t/0 --to 1,2", "topic set-replicas t 2"} {
			s.Expect(0, "already", line)
			s.Expect(6, "timed out with 1 partition still being reassigned", line+" --wait --timeout 3s")
		}
		s.Expect(6, "timed out with 1 partition", "cluster rebalance --wait --timeout 3s")
		s.Expect(0, "already", "topic set-replicas other 1 --wait --timeout 3s")

		s.Sluice("config set broker --unset follower.replication.throttled.rate")
		s.Expect(0, "already", "topic set-replicas t 2 --wait")
		if status := s.Expect(0, "", "cluster status"); strings.Contains(status, "in progress: t/0") {
			t.Errorf("the reassignment still runs:\n%s", status)
		}
	})
}

func TestDescribeNamesIdleMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "offsets.topic.num.partitions=3")
		s.Sluice("topic create a b -p 1")
		for range 2 {
			s.Connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("a", "b"), kgo.Balancers(kgo.RangeBalancer()))
		}
		s.Await("Stable, 2 members", "group describe billing")
		s.Expect(0, "range assignor leaves 1 of 2 members idle", "group describe billing")
	})
}

func TestMissingTopicIsListed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 1, "auto.create.topics.enable=false")
		client := s.Connect(kgo.ClientID("shipper"))
		ask := func(ctx context.Context, topic string) {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			_, err := req.RequestWith(ctx, client.SeedBrokers()[0])
			s.Must(err)
		}
		ask(t.Context(), "once")
		for range 4 {
			ask(t.Context(), "app_logs")
			ask(t.Context(), "__transaction_state")
			time.Sleep(4 * time.Second)
		}

		listed := s.Expect(0, `(?s)topic missing.*shipper.*app_logs`, "cluster clients topic_missing")
		if strings.Count(listed, "topic missing") != 1 {
			t.Errorf("other names are listed:\n%s", listed)
		}
	})
}
