package queues

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// fetchError returns the error of a fetch from partition 0.
func (o operator) fetchError(cl *kgo.Client, topic string, offset int64) error {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(o.Context(), cl)
	o.Must(err)
	from, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	from.FetchOffset, from.PartitionMaxBytes = offset, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	resp, err := req.RequestWith(o.Context(), cl.Broker(int(metadata.Topics[0].Partitions[0].Leader)))
	o.Must(err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// The consumer is paused before its first fetch, because franz-go follows its reset policy only there. Java's does so always.
func TestOvertakenConsumerContinuesAtTheLogStart(t *testing.T) {
	for _, trimmed := range []int{10, 20} { // 20 empties the log
		t.Run(fmt.Sprint(trimmed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, 3)
				o.Sluice("topic create events -p 1" + ackedBy + "audit")
				o.Sluice("produce events", jobNames(0, 10)...)
				o.Sluice("produce events", jobNames(10, 20)...)
				o.Sluice("group seek audit --to 5 --topic events")
				o.awaitStart("events", 5)
				consumer := o.Connect(kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
					kgo.DisableAutoCommit())
				consumer.PauseFetchTopics("events")
				o.Poll("the consumer's position", func() bool { return consumer.CommittedOffsets()["events"][0].Offset == 5 })
				o.Sluice(fmt.Sprintf("topic trim events --to %d --yes", trimmed))
				o.moveLeader("events")
				plain, mirror := o.Connect(), o.Connect(kgo.ClientID("sluice-mirror-m"))
				o.Poll("an error for a mirror", func() bool { return errors.Is(o.fetchError(mirror, "events", 5), kerr.OffsetOutOfRange) })
				o.Poll("no error below the committed offset", func() bool { return o.fetchError(plain, "events", 4) == nil })
				o.Poll("an error past the end", func() bool { return errors.Is(o.fetchError(plain, "events", 21), kerr.OffsetOutOfRange) })

				consumer.ResumeFetchTopics("events")
				time.Sleep(time.Second)
				o.Sluice("produce events", "last")
				records := nextRecords(o.Site, consumer)
				if records[0].Offset != int64(trimmed) {
					t.Fatalf("the consumer continues at %d", records[0].Offset)
				}
			})
		})
	}
}

// An empty log has no batch that would take a skipping reader to its end.
func TestReaderBelowTheStartOfAQueueGetsAnError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("queue create jobs -p 1")
		o.Sluice("topic create tasks -p 1" + ackedBy + "workers") // a share group without settings
		for _, topic := range []string{"jobs", "dlq.jobs", "tasks"} {
			o.Sluice("produce "+topic, jobNames(0, 10)...)
		}
		o.Sluice("consume tasks --share -g workers -n 10")
		o.awaitStart("tasks", 10)
		o.Sluice("topic trim jobs --to 10 --yes")
		o.Sluice("topic trim dlq.jobs --to 10 --yes")
		o.moveLeader("jobs")

		reader := o.Connect()
		for _, topic := range []string{"jobs", "dlq.jobs", "tasks"} {
			o.Poll("an error from "+topic, func() bool { return errors.Is(o.fetchError(reader, topic, 4), kerr.OffsetOutOfRange) })
		}
	})
}

// A member that commits no leader epoch has read 100 jobs. The log loses 40 of them, and it commits past their successors.
func TestMemberWithoutEpochsDeletesNothingAfterARecovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("topic create jobs -p 1" + ackedBy + "audit,idle")
		o.Sluice("produce jobs", jobNames(0, 60)...)
		o.Sluice("produce jobs", jobNames(60, 100)...)
		commit := func(offset int64) {
			member := o.Connect(kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("jobs"), kgo.DisableAutoCommit())
			defer member.Close()
			nextRecords(o.Site, member)
			member.CommitOffsetsSync(context.Background(), map[string]map[int32]kgo.EpochOffset{"jobs": {0: {Epoch: -1, Offset: offset}}},
				func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
					if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
						t.Errorf("the commit failed: %v, %+v", err, resp)
					}
				})
		}
		commit(100)
		o.Stop()
		o.corruptRecord("jobs", "job60")
		o.Must(o.Exec("", "recover", "--yes", o.Path(1)).Err())
		o.Start()
		o.Sluice("produce jobs", jobNames(100, 150)...)
		commit(110)
		o.Sluice("topic alter jobs --subtract retention.acked.groups=idle")
		o.Poll("the commit to block", func() bool {
			return strings.Contains(o.Try("cluster health").Stdout, "its committed offset may be from before")
		})
		o.awaitStart("jobs", 0)
		o.wantOffset("audit", "jobs", 110)
		o.Sluice("group seek audit --to 60 --topic jobs")
		o.awaitStart("jobs", 60)
		commit(110)
		o.awaitStart("jobs", 110)
	})
}

// A manually assigned consumer without leader epochs commits for the first time, on a new relaxed topic and after a power loss.
func TestFirstCommitOfAnAssignedConsumer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		commit := func(topic string, offset int64) {
			var position kadm.Offsets
			position.AddOffset(topic, 0, offset, -1)
			o.Eventually(func() error { return kadm.NewClient(o.Connect()).CommitAllOffsets(o.Context(), "audit", position) })
		}
		for _, topic := range []string{"intact", "jobs"} {
			o.Sluice("topic create " + topic + " -p 1 -c sluice.durability=relaxed" + ackedBy + "audit")
			o.Sluice("produce "+topic, jobNames(0, 60)...)
			o.Sluice("produce "+topic, jobNames(60, 100)...)
		}
		commit("intact", 100)
		o.awaitStart("intact", 100)

		o.Brokers[0].Kill()
		o.tearLastBatch(1, "jobs-0")
		o.Site.Start(1)
		o.Sluice("produce jobs", jobNames(100, 150)...)
		commit("jobs", 110)
		o.Poll("the commit to block", func() bool {
			return strings.Contains(o.Try("cluster health").Stdout, "its committed offset may be from before")
		})
		o.awaitStart("jobs", 0)
		o.wantOffset("audit", "jobs", 110)
		o.Sluice("group seek audit --to 60 --topic jobs")
		o.awaitStart("jobs", 60)
		commit("jobs", 110)
		o.awaitStart("jobs", 110)
	})
}
