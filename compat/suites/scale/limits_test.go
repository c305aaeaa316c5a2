package scale

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

const offsetsTopic = "__consumer_offsets"

// startCluster starts three brokers. One of them coordinates all groups.
func startCluster(t *testing.T, overrides ...string) ([]*cluster.Broker, *client) {
	t.Helper()
	t.Parallel()
	brokers := site.Start(t, 3, append(overrides, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")...).Brokers
	c := connect(t, brokers)
	site.Eventually(t, func() error {
		m, err := site.Metadata(c.ctx, c.Client)
		if err != nil {
			return err
		}
		if len(m.Brokers) != len(brokers) {
			return fmt.Errorf("%d brokers are registered", len(m.Brokers))
		}
		return c.admin.FindGroupCoordinators(c.ctx, "any").Error()
	})
	return brokers, c
}

// expectError checks the first result of try that is not a retriable error.
func expectError(t *testing.T, want *kerr.Error, try func() error) {
	t.Helper()
	var err error
	site.Eventually(t, func() error {
		if err = try(); kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) {
			return err
		}
		return nil
	})
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %s", err, want.Message)
	}
}

func (c *client) setClusterDefault(name, value string) {
	c.t.Helper()
	site.Eventually(c.t, func() error {
		resp, err := c.admin.AlterBrokerConfigs(c.ctx, []kadm.AlterConfig{{Name: name, Value: &value}})
		if err != nil {
			return err
		}
		return resp[0].Err
	})
}

func TestLargeRecordsSurviveFailover(t *testing.T) {
	brokers, c := startCluster(t)
	c.createTopics(3, topic)
	var values [][]byte
	produce := func() {
		record := &kgo.Record{Topic: topic, Key: key(len(values)), Value: randomBytes(byte(len(values)), 20_000_000)}
		site.Must(t, c.ProduceSync(c.ctx, record).FirstErr())
		values = append(values, record.Value)
	}
	produce()
	first := c.route(topic).leader - 1
	brokers[first].Kill()
	produce()
	brokers[first].Restart()
	// The third record commits only after the restarted broker has caught up.
	brokers[(first+1)%3].Kill()
	produce()

	consumer := connect(t, brokers, kgo.ConsumeTopics(topic))
	var got [][]byte
	for len(got) < len(values) {
		consumer.PollFetches(c.ctx).EachRecord(func(r *kgo.Record) { got = append(got, r.Value) })
		site.Must(t, c.ctx.Err())
	}
	if !slices.EqualFunc(got, values, bytes.Equal) {
		t.Errorf("the %d consumed records differ from the %d produced", len(got), len(values))
	}
	for _, i := range []int{first, (first + 2) % 3} { // one of them forwards the lookup to the leader
		site.Eventually(t, func() error {
			found, err := ask.New(c.Broker(i+1)).Latest(c.ctx, topic, key(1))
			if err == nil && !bytes.Equal(found.Value, values[1]) {
				t.Errorf("lookup on broker %d returned a different value", i+1)
			}
			return err
		})
	}
}

// formGroup makes a static member join the group "large", with the payload as its metadata and its assignment.
func (c *client) formGroup(payload []byte) error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.InstanceID = "large", "custom", kmsg.StringPtr("worker")
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 600_000, 60_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: payload}}
	joined, err := join.RequestWith(c.ctx, c)
	if err != nil {
		return err
	}
	if joined.ErrorCode != 0 {
		return kerr.ErrorForCode(joined.ErrorCode)
	}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = join.Group, joined.MemberID, joined.Generation
	sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: payload}}
	synced, err := sync.RequestWith(c.ctx, c)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

func TestLargeGroupSurvivesFailover(t *testing.T) {
	brokers, c := startCluster(t)
	payload := randomBytes(1, 5_000_000)
	expectError(t, kerr.MessageTooLarge, func() error { return c.formGroup(payload) })
	if !slices.ContainsFunc(brokers, func(b *cluster.Broker) bool { return strings.Contains(b.Output(), "raise max.message.bytes") }) {
		t.Error("no broker logged which setting to raise")
	}
	c.setClusterDefault("message.max.bytes", "11000000")
	site.Eventually(t, func() error { return c.formGroup(payload) })

	c.setClusterDefault("message.max.bytes", "1000000") // replay must accept the record regardless
	brokers[c.route(offsetsTopic).leader-1].Kill()
	var group kmsg.DescribeGroupsResponseGroup
	site.Eventually(t, func() error {
		// For this request franz-go keeps its cached coordinator after a failed dial.
		fresh := connect(t, brokers)
		defer fresh.Close()
		resp, err := (&kmsg.DescribeGroupsRequest{Groups: []string{"large"}}).RequestWith(c.ctx, fresh)
		if err != nil {
			return err
		}
		group = resp.Groups[0]
		return kerr.ErrorForCode(group.ErrorCode)
	})
	if group.State != "Stable" || len(group.Members) != 1 {
		t.Fatalf("the group is %s with %d members", group.State, len(group.Members))
	}
	if m := group.Members[0]; !bytes.Equal(m.ProtocolMetadata, payload) || !bytes.Equal(m.MemberAssignment, payload) {
		t.Error("the member's metadata or assignment changed")
	}
}

func TestProducerLimitKeepsIdempotenceThroughFailover(t *testing.T) {
	const limit = 5
	brokers, c := startCluster(t, fmt.Sprint("sluice.partition.max.producers=", limit))
	c.createTopics(3, topic)
	ids := make([]int64, limit+1)
	for i := range ids {
		site.Eventually(t, func() (err error) {
			ids[i], err = c.newProducerID()
			return err
		})
	}
	produceFirstBatches := func(producers int) {
		for i, id := range ids[:producers] {
			site.Eventually(t, func() error {
				offset, err := c.produceAs(c.route(topic), id, key(i))
				if err == nil && offset != int64(i) {
					t.Fatalf("the batch of producer %d is at offset %d", i, offset)
				}
				return err
			})
		}
	}
	produceFirstBatches(limit)
	expectError(t, kerr.PolicyViolation, func() error { return c.ProduceSync(c.ctx, &kgo.Record{Topic: topic}).FirstErr() })

	c.setClusterDefault("sluice.partition.max.producers", "1")
	brokers[c.route(topic).leader-1].Kill()
	produceFirstBatches(limit)
	c.setClusterDefault("sluice.partition.max.producers", "100")
	produceFirstBatches(limit + 1)
}

// The coordinator has no replica of the topic, and more offsets to ask its leader about than fit in one call.
func TestLagOfManyGroupsOnAnotherBroker(t *testing.T) {
	const groups = 5100
	brokers, c := startCluster(t)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(c.route(offsetsTopic).leader%3 + 1)}}},
	}}
	_, err := create.RequestWith(c.ctx, c)
	site.Must(t, err)
	loadGroups(c, groups)
	site.Eventually(t, func() error {
		text, err := site.Get(brokers[c.route(offsetsTopic).leader-1].HTTP(), "/metrics")
		site.Must(t, err)
		if n := strings.Count(text, "\nkafka_consumergroup_lag{"); n != groups {
			return fmt.Errorf("%d of %d groups have a lag", n, groups)
		}
		timeLags := strings.Count(text, "\nkafka_consumergroup_lag_seconds{")
		for _, line := range []string{
			fmt.Sprintf(`kafka_consumergroup_lag{consumergroup="group-999",partition="0",topic=%q} %d`, topic, groups-999),
			fmt.Sprint("sluice_metrics_lags_left_out ", groups-timeLags),
		} {
			if !strings.Contains(text, line+"\n") {
				t.Errorf("missing: %s", line)
			}
		}
		return nil
	})
}

func TestOffsetFetchBoundsRepeatedPartitions(t *testing.T) {
	t.Parallel()
	c := connect(t, []*cluster.Broker{cluster.Start(t, cluster.Options{Overrides: []string{"offsets.topic.num.partitions=1"}})})
	c.createTopics(1, topic)
	loadGroups(c, 2)
	topics := slices.Repeat([]kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: c.route(topic).id, Partitions: make([]int32, 50)}}, 20)
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups = append(slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "group-0", MemberEpoch: -1, Topics: topics}}, 20),
		kmsg.OffsetFetchRequestGroup{Group: "group-1", MemberEpoch: -1, Topics: topics})
	resp, err := req.RequestWith(c.ctx, c.Broker(1))
	site.Must(t, err)
	byOffset := make(map[int64]int)
	for _, g := range resp.Groups {
		for _, entry := range g.Topics {
			for _, p := range entry.Partitions {
				byOffset[p.Offset]++
			}
		}
	}
	if byOffset[0] != 101 || byOffset[1] != 1 {
		t.Errorf("responses by offset: %v, want 101 for the first group and 1 for the second", byOffset)
	}
}
