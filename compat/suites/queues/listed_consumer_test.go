package queues

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// fetchOffset returns the offset of a group in partition 0, as a consumer with a version of OffsetFetch receives it.
func (o operator) fetchOffset(version int16, group, topic string) int64 {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), version)
	cl := o.Connect(kgo.MaxVersions(versions))
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(o.Context(), topic)
	o.Must(err)
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group, asked.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []int32{0}}}
	resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}}).RequestWith(o.Context(), cl)
	o.Must(err)
	p := resp.Groups[0].Topics[0].Partitions[0]
	o.Must(errors.Join(kerr.ErrorForCode(resp.Groups[0].ErrorCode), kerr.ErrorForCode(p.ErrorCode)))
	return p.Offset
}

func (o operator) wantOffset(group, topic string, want int64) {
	o.Helper()
	if got := o.fetchOffset(7, group, topic); got != want {
		o.Errorf("group %s continues at offset %d of %s, want %d", group, got, topic, want)
	}
}

// commit commits an offset of partition 0 as a manually assigned consumer.
func (o operator) commit(group, topic string, offset int64, epoch int32) {
	var position kadm.Offsets
	position.AddOffset(topic, 0, offset, epoch)
	o.Eventually(func() error { return kadm.NewClient(o.Connect()).CommitAllOffsets(o.Context(), group, position) })
}

// The consumer retries a record that its commit has deleted. Every replica then continues at the log start.
func TestSeekBackKeepsTheBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create events -p 1" + ackedBy + "audit")
		o.Sluice("produce events", jobNames(0, 20)...)
		o.Sluice("produce events", jobNames(20, 30)...)
		o.commit("audit", "events", 20, -1)
		o.awaitStart("events", 20)
		time.Sleep(time.Second)
		cl := o.Connect()
		topics, err := kadm.NewClient(cl).ListTopics(o.Context(), "events")
		o.Must(err)
		for _, replica := range topics["events"].Partitions[0].Replicas {
			for _, offset := range []int64{0, 19} {
				from, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
				from.FetchOffset, from.PartitionMaxBytes = offset, 1<<20
				req.Topics = []kmsg.FetchRequestTopic{{TopicID: topics["events"].ID, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
				resp, err := req.RequestWith(o.Context(), cl.Broker(int(replica)))
				o.Must(err)
				got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
				if got.Err != nil || len(got.Records) == 0 || got.Records[0].Offset != 20 {
					t.Errorf("broker %d returns %d records for offset %d: %v", replica, len(got.Records), offset, got.Err)
				}
			}
		}
	})
}

// A clean restart changes no commit, and deletion goes on unless the client's own epoch raises a doubt.
func TestCommitsAfterCleanRestarts(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, brokers)
				o.Sluice("topic create relaxed -p 1 -r 1 -c sluice.durability=relaxed" + ackedBy + "audit")
				o.Sluice("topic create strict -p 1" + ackedBy + "audit")
				for end := 20; end <= 60; end += 20 {
					for topic, epoch := range map[string]int32{"relaxed": -1, "strict": 1} {
						o.Sluice("produce "+topic, jobNames(end-20, end)...)
						o.commit("audit", topic, int64(end), epoch)
						o.wantOffset("audit", topic, int64(end))
					}
					if o.awaitStart("relaxed", int64(end)); end < 60 {
						o.Stop()
						o.Start()
					}
				}
			})
		})
	}
}

// Both groups commit 100 before the log loses 40 records: one while the partition is offline, the other before it is listed.
func TestCommitsBeforeALossAreLowered(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "sluice.balancer.enable=false")
		o.Sluice("topic create jobs -p 1 -r 1 -c sluice.durability=relaxed" + ackedBy + "audit,idle")
		o.Sluice("produce jobs", jobNames(0, 60)...)
		o.Sluice("produce jobs", jobNames(60, 100)...)
		o.commit("audit", "jobs", 60, -1)
		o.commit("late", "jobs", 100, -1)
		time.Sleep(5 * time.Second)
		down := 1 + slices.Index(o.Brokers, o.killLeader("jobs"))
		time.Sleep(10 * time.Second)
		o.commit("audit", "jobs", 100, -1)
		o.tearLastBatch(down, "jobs-0")
		o.Site.Start(down)
		o.Sluice("produce jobs", jobNames(100, 150)...)
		o.Sluice("topic alter jobs --append retention.acked.groups=late")
		time.Sleep(5 * time.Second)
		for _, group := range []string{"audit", "late"} {
			o.wantOffset(group, "jobs", 60)
			o.commit(group, "jobs", 110, -1)
			o.wantOffset(group, "jobs", 110)
		}

		// The commits are in doubt now, which moves no consumer, not even after a commit to the offline partition.
		o.Brokers[down-1].Kill()
		time.Sleep(10 * time.Second)
		o.commit("audit", "jobs", 110, -1)
		o.Site.Start(down)
		o.Sluice("produce jobs", "last")
		time.Sleep(5 * time.Second)
		o.wantOffset("audit", "jobs", 110)
	})
}

// The group commits 100 before it is listed. The topic is no longer relaxed when the group next reads its offset.
func TestLossOfAFormerlyRelaxedPartitionLowersACommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("topic create jobs -p 1 -c sluice.durability=relaxed" + ackedBy + "idle")
		o.Sluice("produce jobs", jobNames(0, 60)...)
		time.Sleep(10 * time.Second)
		o.Sluice("produce jobs", jobNames(60, 100)...)
		o.commit("late", "jobs", 100, -1)
		o.Brokers[0].Kill()
		o.tearLastBatch(1, "jobs-0")
		o.Site.Start(1)
		o.Sluice("produce jobs", jobNames(100, 150)...)
		o.Sluice("topic alter jobs -c sluice.durability=strict --append retention.acked.groups=late")
		o.wantOffset("late", "jobs", 60)
	})
}

// The group has no offsets, and one of its partitions is offline with records below and above the log start.
func TestOfflinePartitionStopsNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "sluice.balancer.enable=false")
		o.Sluice("topic create online -p 1" + ackedBy + "audit")
		o.Sluice("topic create offline -p 1 -r 1" + ackedBy + "audit")
		o.Sluice("produce online", "first")
		o.Sluice("produce offline", "trimmed")
		o.Sluice("produce offline", "second")
		o.Sluice("topic trim offline --to 1 --yes")
		o.commit("other", "online", 0, -1)
		o.Healthy()
		down := o.killLeader("offline")
		consumer := o.Connect(kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("online", "offline"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		if got := string(nextRecords(o.Site, consumer)[0].Value); got != "first" {
			t.Fatalf("the online partition gives %q", got)
		}
		o.Site.Start(1 + slices.Index(o.Brokers, down))
		if got := string(nextRecords(o.Site, consumer)[0].Value); got != "second" {
			t.Errorf("the partition that has returned gives %q", got)
		}
	})
}

func TestShareGroupHasNoCommittedOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("queue create jobs -p 1")
		o.Sluice("produce jobs", "a")
		o.wantOffset("jobs", "jobs", -1)
		o.prints("consume jobs --share -g jobs -n 1", "a")
		o.wantOffset("jobs", "jobs", -1)
	})
}

func TestListedConsumerGroupsAreDeprecated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const warning = "retention.acked.groups is deprecated for consumer groups"
		o := newOperator(t, 1)
		warns := func(names, line string, input ...string) {
			t.Helper()
			r := o.Try(line, input...)
			o.Must(r.Err())
			if n := strings.Count(r.Stderr, warning); n != min(len(names), 1) || n > 0 && !strings.Contains(r.Stderr, "among "+names+".\n") {
				t.Errorf("sluice %s should warn of [%s]:\n%s", line, names, r.Stderr)
			}
		}
		warns("", "queue create jobs -p 1")
		warns(`"audit"`, "topic create events more -p 1"+ackedBy+"audit,jobs")
		o.commit("audit", "events", 0, -1)
		warns(`"audit"`, "topic alter jobs --append retention.acked.groups=audit")
		warns("", "topic alter jobs --subtract retention.acked.groups=audit")
		warns("", "topic alter dlq.jobs -c retention.acked.groups=sluice-redrive-dlq.jobs")
		const file = `
queues: [{name: mail, config: {retention.policy: acked, retention.acked.groups: mail}}]
topics:
  - {name: a, config: {retention.policy: acked, retention.acked.groups: "audit,mail"}}
  - {name: b, config: {retention.policy: acked, retention.acked.groups: "audit,new"}}`
		warns(`"audit", "new"`, "apply -f - --dry-run", file)
		warns(`"audit", "new"`, "apply -f -", file)
		warns("", "apply -f -", file)

		o.Sluice("produce events", "a")
		o.Sluice("produce jobs", "a")
		o.prints("consume jobs --share -g jobs -n 1 --ack reject", "a")
		o.Logs(1, warning)
		time.Sleep(5 * time.Second)
		if log := o.Brokers[0].Output(); strings.Count(log, warning) != 1 {
			t.Errorf("the broker should warn once:\n%s", log)
		}
	})
}
