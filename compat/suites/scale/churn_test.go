//go:build synctests

package scale

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	churnRounds = 4
	// churnTopics is the number of topics in a round. Each has a consumer group, a share group and a transactional id.
	churnTopics = 250
	// churnQueues is the number of queues in a round that go through the commands, with a worker.
	churnQueues = 2
)

// churn is one round of short-lived topics.
type churn struct {
	*site.Site
	client *kgo.Client
	admin  *kadm.Client
	names  []string
}

func runChurn(s *site.Site, round int) {
	c := churn{Site: s, client: s.Connect(kgo.MetadataMaxAge(time.Minute))}
	defer c.client.Close()
	c.admin = kadm.NewClient(c.client)
	for i := range churnTopics {
		c.names = append(c.names, fmt.Sprintf("t-%d-%d", round, i))
	}

	c.create()
	c.use()
	c.remove()
	for i := range churnQueues {
		name := fmt.Sprintf("q-%d-%d", round, i)
		s.Sluice("queue create -p 1 " + name)
		s.Sluice("produce "+name, "job")
		s.Sluice("consume -n 1 " + name + " --share -g " + name)
		s.Await("", "queue delete --yes "+name)
	}
}

// create gives each topic acked retention, as a queue has.
func (c *churn) create() {
	req := kmsg.NewPtrCreateTopicsRequest()
	for i, name := range c.names {
		replicas := int16(1)
		if i%10 == 0 { // A replicated partition costs several times as much CPU.
			replicas = 3
		}
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: 1, ReplicationFactor: replicas, Configs: []kmsg.CreateTopicsRequestTopicConfig{
				{Name: "retention.policy", Value: new("acked")}, {Name: "retention.acked.groups", Value: new("share-" + name)},
			},
		})
	}
	resp, err := req.RequestWith(c.T.Context(), c.client)
	c.Must(err)
	for _, t := range resp.Topics {
		c.Must(kerr.ErrorForCode(t.ErrorCode))
	}
	c.Healthy()
}

func (c *churn) use() {
	ctx := c.T.Context()
	var records []*kgo.Record
	for _, name := range c.names {
		records = append(records, &kgo.Record{Topic: name, Value: []byte("job")})
	}
	c.Must(c.client.ProduceSync(ctx, records...).FirstErr())

	consumer := c.Connect(kgo.ConsumeTopics(c.names...))
	for read := 0; read < len(c.names); {
		read += consumer.PollFetches(ctx).NumRecords()
	}
	consumer.Close()

	for _, name := range c.names {
		var position kadm.Offsets
		position.AddOffset(name, 0, 1, -1)
		c.Eventually(func() error { return c.admin.CommitAllOffsets(ctx, "group-"+name, position) })
		c.Eventually(func() error { return c.startShareGroup(name) })
		c.Eventually(func() error {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID = &name
			req.TransactionTimeoutMillis = 10_000
			resp, err := req.RequestWith(ctx, c.client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}
}

func (c *churn) startShareGroup(name string) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "share-" + name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}},
	}}}
	resp, err := req.RequestWith(c.T.Context(), c.client)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// remove leaves the consumer groups and the transactional ids to expire.
func (c *churn) remove() {
	ctx := c.T.Context()
	var shareGroups []string
	for _, name := range c.names {
		shareGroups = append(shareGroups, "share-"+name)
	}

	const singly = 20
	for _, name := range c.names[:singly] {
		_, err := c.admin.DeleteTopic(ctx, name)
		c.Must(err)
	}
	topics, err := c.admin.DeleteTopics(ctx, c.names[singly:]...)
	c.Must(cmp.Or(err, topics.Error()))
	groups, err := c.admin.DeleteGroups(ctx, shareGroups...)
	c.Must(cmp.Or(err, groups.Error()))
}

// idleCost is what all brokers together hold, and what they do in ten seconds without clients.
type idleCost struct {
	heapBytes, goroutines, allocations, peerMessages int
}

func measureIdle() idleCost {
	var before, after runtime.MemStats
	bubble.Traffic()
	runtime.ReadMemStats(&before)
	time.Sleep(10 * time.Second)
	peers, _, _ := bubble.Traffic()

	runtime.ReadMemStats(&after)
	return idleCost{
		heapBytes: brokersHeap(), goroutines: runtime.NumGoroutine(),
		allocations: int(after.Mallocs - before.Mallocs), peerMessages: peers.Writes,
	}
}

// notCounted matches what the test keeps of its clients and commands, and what a broker keeps for longer than the test
// waits: the bounded history of rates and decisions, the bounded rows of the client history, and ten minutes of deleted
// topic ids.
var notCounted = regexp.MustCompile(
	`franz-go/pkg/kgo|cli\.\(\*env\)\.root|calls/activity\.|clienthistory\.\(\*Recorder\)\.Note|liveness\.\(\*Machine\)\.DropTopic`)

// brokersHeap estimates the live heap from the memory profile.
func brokersHeap() (bytes int) {
	runtime.GC()
	runtime.GC() // empties the pools
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, false)

	for _, r := range records[:n] {
		counted := true
		frames := runtime.CallersFrames(r.Stack())
		for more := true; more && counted; {
			var frame runtime.Frame
			frame, more = frames.Next()
			counted = !notCounted.MatchString(frame.Function)
		}
		if counted { // A sample of a small object stands for all bytes since the previous sample.
			bytes += max(int(r.InUseBytes()), int(r.InUseObjects())*runtime.MemProfileRate)
		}
	}
	return bytes
}

// The first round creates the internal topics and grows the maps to their size.
func TestDeletedThingsCostNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		runtime.MemProfileRate = 8 << 10 // The test has a process of its own.
		s := site.Start(t, 3, "offsets.topic.num.partitions=6", "transaction.state.log.num.partitions=3",
			"share.coordinator.state.topic.num.partitions=3", "offsets.retention.check.interval.ms=10000",
			"transactional.id.expiration.ms=10000", "transaction.remove.expired.transaction.cleanup.interval.ms=10000")

		var first idleCost
		for round := range churnRounds {
			runChurn(s, round)
			time.Sleep(90 * time.Second)
			cost := measureIdle()
			if round == 0 {
				first = cost
			}
			t.Logf("round %d: %+v", round, cost)

			const bytesPerTopic = 2 << 10 // Buffers and the journal take half of it, and the rest covers the sampling error.
			if grown := cost.heapBytes - first.heapBytes; round == churnRounds-1 && grown > round*churnTopics*bytesPerTopic {
				t.Errorf("the heap has grown by %d bytes in %d rounds", grown, round)
			}
			busier := cost.allocations > first.allocations*5/4 || cost.peerMessages > first.peerMessages*5/4
			if busier || cost.goroutines > first.goroutines+10 {
				t.Errorf("after round %d, idle brokers cost %+v instead of %+v", round, cost, first)
			}
		}
	})
}
