package scale

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

const topic = "events"

// client is a franz-go client that accepts large records.
type client struct {
	*kgo.Client
	admin *kadm.Client
	t     testing.TB
	ctx   context.Context
}

func connect(t testing.TB, brokers []*cluster.Broker, opts ...kgo.Opt) *client {
	t.Helper()
	c := site.Of(t, brokers...).Connect(append(opts, kgo.MaxVersions(ask.Versions()),
		kgo.ProducerBatchMaxBytes(32<<20), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*site.Patience)
	t.Cleanup(cancel)
	admin := kadm.NewClient(c)
	admin.SetTimeoutMillis(int32(site.Patience.Milliseconds()))
	return &client{c, admin, t, ctx}
}

// inParallel calls do for each number below n, with enough concurrency for requests to share disk syncs.
func inParallel(t testing.TB, n int, do func(i int) error) {
	t.Helper()
	errs := make([]error, 256)
	var workers sync.WaitGroup
	for w := range errs {
		workers.Go(func() {
			for i := w; i < n && errs[w] == nil; i += len(errs) {
				errs[w] = do(i)
			}
		})
	}
	workers.Wait()
	site.Must(t, errors.Join(errs...))
}

func key(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }

func randomBytes(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// createTopics creates topics with one partition and a key index.
func (c *client) createTopics(replicas int16, names ...string) {
	c.t.Helper()
	settings := map[string]*string{"index.keys": kadm.StringPtr("key"), "max.message.bytes": kadm.StringPtr("25000000")}
	created, err := c.admin.CreateTopics(c.ctx, 1, replicas, settings, names...)
	site.Must(c.t, errors.Join(err, created.Error()))
}

// route is the destination of requests for partition 0 of a topic.
type route struct {
	leader int
	id     [16]byte
}

func (c *client) route(name string) (r route) {
	c.t.Helper()
	site.Eventually(c.t, func() error {
		topics, err := c.admin.ListTopicsWithInternal(c.ctx, name)
		p, ok := topics[name].Partitions[0]
		if !ok || p.Leader < 0 {
			return errors.Join(fmt.Errorf("%s has no leader", name), err)
		}
		r = route{int(p.Leader), topics[name].ID}
		return nil
	})
	return r
}

func (c *client) newProducerID() (int64, error) {
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(c.ctx, c)
	if err != nil {
		return 0, err
	}
	return resp.ProducerID, kerr.ErrorForCode(resp.ErrorCode)
}

// produceAs sends the first batch of an idempotent producer, or a retry of it, and returns its offset.
func (c *client) produceAs(to route, producerID int64, key []byte) (int64, error) {
	builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: kafkaproto.ProducerID(producerID)}})
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Key: key, Value: key})
	records, err := builder.Build()
	if err != nil {
		return 0, err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: to.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
	}}
	resp, err := req.RequestWith(c.ctx, c.Broker(to.leader))
	if err != nil {
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

// loadGroups writes n records and commits a different offset for each of n groups: group-i has a lag of n-i.
func loadGroups(c *client, n int) {
	c.t.Helper()
	const batchRecords = 100
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Key: key(i), Value: key(i)})
		if len(records) == batchRecords || i == n-1 {
			site.Must(c.t, c.ProduceSync(c.ctx, records...).FirstErr())
			records = nil
		}
	}
	id := c.route(topic).id
	commit := func(i int) error {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group = fmt.Sprint("group-", i)
		req.Topics = []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(i), LeaderEpoch: -1}},
		}}
		resp, err := req.RequestWith(c.ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	site.Eventually(c.t, func() error { return commit(0) })
	inParallel(c.t, n, commit)
}
