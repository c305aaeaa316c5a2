//go:build synctests

package overload

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestQueuedReplicasHaveNotFailed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Healthy()
		c := creation{Site: s}
		bubble.SlowSyncFS(s.Brokers[2], 3*time.Second)
		c.Must(c.create(s.Connect().SeedBrokers()[0], "large", largePartitions))

		if out := s.Try("cluster health").Stdout; out == "" || strings.Contains(out, "offline replica") {
			t.Errorf("health reports:\n%s", out)
		}

		describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
		describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "large"}}
		resp, err := describe.RequestWith(t.Context(), s.Connect().SeedBrokers()[2])
		c.Must(err)
		if offline := resp.Topics[0].Partitions[largePartitions-1].OfflineReplicas; len(offline) > 0 {
			t.Errorf("the replicas on %v are offline", offline)
		}

		if metrics := s.GetAll("/metrics"); regexp.MustCompile(`offlinereplicacount [1-9]`).MatchString(metrics) {
			t.Error("the metrics count queued replicas as offline")
		}

		if c.replicas(3) == largePartitions {
			t.Error("broker 3 has no queue left")
		}
		c.wantUsable(largePartitions)
	})
}

func TestAutoCreationWaitsForQueuedReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "auto.create.topics.enable=true", "default.replication.factor=3", fmt.Sprint("num.partitions=", largePartitions))
		s.Healthy()
		for i, b := range s.Brokers {
			bubble.SlowSyncFS(b, time.Duration(600+50*i)*time.Millisecond)
		}

		// Another client's wait for the leaders must not use up that of the creator.
		other := s.Connect().SeedBrokers()[0]
		time.AfterFunc(100*time.Millisecond, func() { _, _ = other.Request(t.Context(), kmsg.NewPtrMetadataRequest()) })

		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("large")}}, AllowAutoTopicCreation: true}
		resp, err := req.RequestWith(t.Context(), s.Connect().SeedBrokers()[0])
		s.Must(err)

		led := slices.DeleteFunc(resp.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
		if open := (creation{Site: s}).replicas(1); len(led) != largePartitions || open != largePartitions {
			t.Errorf("%d partitions have leaders and %d are open, want %d", len(led), open, largePartitions)
		}
	})
}

func TestWaitingBatchIsAppendedOnceItsReplicaOpens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := beginCreation(t)
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(batch.Record{Timestamp: time.Now().UnixMilli()})
		records, err := builder.Build()
		c.Must(err)

		req := kmsg.NewPtrProduceRequest()
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: "large"}}
		for n := range int32(6) { // Broker 1 will lead some of them.
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: n, Records: records})
		}

		time.Sleep(300 * time.Millisecond) // The first replicas open 200 ms later.
		withoutTopicIDs := c.Connect(kgo.MaxVersions(kversion.V3_7_0()))
		resp, err := req.RequestWith(t.Context(), withoutTopicIDs.SeedBrokers()[0])
		c.Must(err)
		c.Must(<-c.created)

		if !slices.ContainsFunc(resp.Topics[0].Partitions, func(p kmsg.ProduceResponseTopicPartition) bool { return p.ErrorCode == 0 }) {
			t.Errorf("all batches were refused: %+v", resp.Topics[0].Partitions)
		}
	})
}
