package prepared

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/txn/twophase"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

var settings = []string{
	"transaction.two.phase.commit.enable=true", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1",
	"sluice.balancer.enable=false",
}

// clients uses the topic "t", whose partition n has its only replica on broker n+1.
type clients struct {
	*testing.T
	*site.Site
	ctx    context.Context
	kafka  *kgo.Client
	admin  *kadm.Client
	phases *twophase.Client
}

func connect(t *testing.T, brokers ...*cluster.Broker) *clients {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
	for i := range brokers {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: []int32{int32(i + 1)}})
	}
	c := &clients{T: t, Site: site.Of(t, brokers...), ctx: ctx}
	c.Bootstrap = c.Servers()
	c.ClientOpts = []kgo.Opt{
		kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.UnknownTopicRetries(-1),
	}
	c.kafka = c.Connect()
	c.admin = kadm.NewClient(c.kafka)
	var err error
	c.phases, err = twophase.New(kgo.SeedBrokers(c.Seeds()...), kgo.Dialer(process.DialContext))
	c.Must(err)
	t.Cleanup(c.phases.Close)
	c.Poll("create the topic", func() bool {
		resp, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 10_000}).RequestWith(ctx, c.kafka)
		return err == nil && (resp.Topics[0].ErrorCode == 0 || resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code)
	})
	return c
}

func (c *clients) want(err, want error) {
	c.Helper()
	if !errors.Is(err, want) {
		c.Fatalf("got error %v, want %v", err, want)
	}
}

func (c *clients) write(cl *kgo.Client, value string) {
	c.Helper()
	for n := range c.Brokers {
		c.Must(cl.ProduceSync(c.ctx, &kgo.Record{Partition: int32(n), Value: []byte(value)}).FirstErr())
	}
}

// begin leaves a transaction open that has written its id to every partition.
func (c *clients) begin(id string, opts ...kgo.Opt) twophase.Token {
	c.Helper()
	cl := c.Connect(append([]kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(10 * time.Minute)}, opts...)...)
	c.Must(cl.BeginTransaction())
	c.write(cl, id)
	producer, epoch, err := cl.ProducerID(c.ctx)
	c.Must(err)
	return twophase.Token{ProducerID: producer, Epoch: epoch}
}

func (c *clients) prepare(id string) twophase.Token {
	c.Helper()
	token := c.begin(id)
	c.Must(c.phases.PrepareToken(c.ctx, id, token))
	return token
}

// mark sends a marker to a partition's leader, as kafka-transactions abort does.
func (c *clients) mark(token twophase.Token, partition int, commit bool) (err error) {
	req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: token.ProducerID, ProducerEpoch: token.Epoch, Committed: commit, CoordinatorEpoch: 1000,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{int32(partition)}}},
	}}}
	c.Poll("write a marker", func() bool {
		resp, failed := req.RequestWith(c.ctx, c.kafka.Broker(partition+1))
		if failed == nil {
			err = kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode)
		}
		return failed == nil && !kerr.IsRetriable(err)
	})
	return err
}

// wantCommitted verifies that no transaction is open and that every partition holds exactly these values.
func (c *clients) wantCommitted(values ...string) {
	c.Helper()
	c.write(c.kafka, "")
	reader := c.Connect(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	got := make([][]string, len(c.Brokers))
	for left := len(got); left > 0; c.Must(c.ctx.Err()) {
		for _, r := range reader.PollFetches(c.ctx).Records() {
			if len(r.Value) == 0 {
				left--
			} else {
				got[r.Partition] = append(got[r.Partition], string(r.Value))
			}
		}
	}
	for n := range got {
		if fmt.Sprint(got[n]) != fmt.Sprint(values) {
			c.Errorf("partition %d holds %q, want %q", n, got[n], values)
		}
	}
}

// single starts a single-node broker on dir and waits until it serves. An empty binary means the current code.
func single(t *testing.T, binary, dir string, more ...string) (c *clients, http string) {
	http = cluster.FreeAddress(t)
	overrides := append(append([]string{"sluice.http.listeners=" + http}, settings...), more...)
	return connect(t, cluster.Start(t, cluster.Options{Binary: binary, Dir: dir, Overrides: overrides})), http
}
