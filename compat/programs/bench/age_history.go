package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	agedTopic  = "events"
	agedQueue  = "jobs"
	ageWorkers = 16

	abandonedID = "abandoned-" // the prefix of transactional ids that are used once

	// retentionCheck replaces the default of five minutes. A check visits every producer, and so weighs on short samples.
	retentionCheck = 5 * time.Second
	// awaitRetention includes a check on every broker, whose janitor runs once a second.
	awaitRetention = retentionCheck + 2*time.Second

	uploadInterval     = "sluice.remote.upload.interval.ms"
	producerExpiration = "producer.id.expiration.ms"
)

// promptCleanup lets the internal topics and the metadata log shed their history within a run.
var promptCleanup = []string{
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"offsets.topic.segment.bytes=1048576", "transaction.state.log.segment.bytes=1048576",
	"share.coordinator.state.topic.segment.bytes=1048576", "metadata.log.max.record.bytes.between.snapshots=65536",
	"log.cleaner.backoff.ms=1000", "log.cleaner.delete.retention.ms=1000",
}

type historyKind struct {
	what     string
	count    float64
	generate func(c *agedCluster, n int) error
}

// weekOfHistory is what clients do in a week. Trims come first, so that they delete none of the rest. Transactional ids
// come last, because only time expires them.
var weekOfHistory = []historyKind{
	{what: "trims", count: 20_160, generate: (*agedCluster).trim},
	{what: "transactions", count: 20_160, generate: (*agedCluster).transact},
	{what: "producers", count: 20_160, generate: (*agedCluster).addProducers},
	{what: "queue jobs", count: 20_160, generate: (*agedCluster).finishJobs},
	{what: "groups", count: 2_016, generate: (*agedCluster).addGroups},
	{what: "topics", count: 168, generate: (*agedCluster).churnTopics},
	{what: "uploads and backups", count: 168, generate: (*agedCluster).upload},
	{what: "elections", count: 168, generate: (*agedCluster).elect},
	{what: "transactional ids", count: 2_016, generate: (*agedCluster).addTransactionalIDs},
}

// agedCluster is three brokers with a tiered topic of one partition. Broker 1 leads it, and is never restarted.
type agedCluster struct {
	weeks        float64
	kinds        *regexp.Regexp // the other kinds of history happen only once
	idExpiration time.Duration  // of transactional ids; 0 is the default

	*system
	store    *objectStore
	client   *kgo.Client
	admin    *kadm.Client
	topicID  [16]byte
	groups   []string
	liveFrom int64 // the first offset after the history

	idleRates        []float64 // CPU seconds per second, since the live data was written
	replacementPeaks []float64
}

func (c *agedCluster) open(path, dir, with string) (err error) {
	if c.store, err = newObjectStore(dir); err != nil {
		return err
	}
	overrides := slices.Concat(c.store.settings(), promptTiering, promptCleanup, []string{uploadInterval + "=300000", with})
	data := []string{filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")}
	if c.system, err = newSluice(path, dir, data, strings.TrimSuffix(strings.Join(overrides, ","), ",")); err != nil {
		return err
	}
	c.override("default.replication.factor=3")
	c.override("auto.leader.rebalance.enable=false")
	c.override("sluice.balancer.enable=false")
	c.override("follower.fetch.last.tiered.offset.enable=false") // a replacement copies the history
	c.override(fmt.Sprint("log.retention.check.interval.ms=", retentionCheck.Milliseconds()))
	if c.idExpiration > 0 {
		c.override(fmt.Sprint("transactional.id.expiration.ms=", c.idExpiration.Milliseconds()))
	}
	if _, err := c.start(); err != nil {
		return err
	}

	if c.client, err = c.connect(); err != nil {
		return err
	}
	c.admin = kadm.NewClient(c.client)
	if err := c.awaitHealth(); err != nil {
		return err
	}

	created, err := c.admin.CreateTopic(context.Background(), 1, 3, map[string]*string{"remote.storage.enable": new("true")}, agedTopic)
	c.topicID = created.ID
	return cmp.Or(err, c.sluice("queue", "create", agedQueue, "-p", "1", "--max-held", "100"))
}

func (c *agedCluster) close() {
	if c.client != nil {
		c.client.Close()
	}
	if c.system != nil {
		c.stop()
	}
	c.store.Close()
}

func (c *agedCluster) connect(opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append(opts, kgo.DefaultProduceTopic(agedTopic), kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
	return loadOptions{Address: c.addresses()}.newClient(opts...)
}

func (c *agedCluster) awaitHealth() error {
	return c.sluice("cluster", "wait", "--healthy", "--nodes", "3")
}

func (c *agedCluster) lead(broker int) error {
	return c.sluice("partition", "leader", agedTopic+"/0", fmt.Sprint(broker))
}

// withSetting changes a setting of the cluster while f runs.
func (c *agedCluster) withSetting(name, value string, f func() error) error {
	alter := func(op kadm.IncrementalOp) error {
		resp, err := c.admin.AlterBrokerConfigs(context.Background(), []kadm.AlterConfig{{Op: op, Name: name, Value: &value}})
		if err != nil {
			return err
		}
		return resp[0].Err
	}

	if err := alter(kadm.SetConfig); err != nil {
		return err
	}
	return errors.Join(f(), alter(kadm.DeleteConfig))
}

// repeat calls step for each i below n, on worker i%workers and with a deadline.
func repeat(n, workers int, step func(ctx context.Context, i int) error) error {
	errs := make([]error, workers)
	var running sync.WaitGroup
	for w := range workers {
		running.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				ctx, cancel := context.WithTimeout(context.Background(), givenUp)
				errs[w] = step(ctx, i)
				cancel()
			}
		})
	}
	running.Wait()
	return cmp.Or(errs...)
}

// generate adds at least one event, so that a new cluster has the fixed costs of every feature.
func (c *agedCluster) generate(kind historyKind) error {
	n := 1
	if c.weeks > 0 && c.kinds.MatchString(kind.what) {
		n = int(math.Ceil(kind.count * c.weeks))
		progress("%d %s", n, kind.what)
	}

	if err := kind.generate(c, n); err != nil {
		return fmt.Errorf("generate %s: %w", kind.what, err)
	}
	return nil
}

func (c *agedCluster) fill(topic string, n int) error {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Value: []byte("old")}
	}
	return c.client.ProduceSync(context.Background(), records...).FirstErr()
}

func offsetOf(topic string, at int64) kadm.Offsets {
	return kadm.OffsetsList{{Topic: topic, At: at, LeaderEpoch: -1}}.Offsets()
}

func (c *agedCluster) deleteRecords(ctx context.Context, topic string, before int64) error {
	resp, err := c.admin.DeleteRecords(ctx, offsetOf(topic, before))
	return cmp.Or(err, resp.Error())
}

func (c *agedCluster) trim(n int) error {
	if err := c.fill(agedTopic, n+1); err != nil {
		return err
	}
	return repeat(n, 1, func(ctx context.Context, i int) error { return c.deleteRecords(ctx, agedTopic, int64(i+1)) })
}

// transact aborts every third transaction.
func (c *agedCluster) transact(n int) error {
	var clients []*kgo.Client
	for w := range ageWorkers {
		client, err := c.connect(kgo.TransactionalID(fmt.Sprint("service-", w)))
		if err != nil {
			return err
		}
		defer client.Close()
		clients = append(clients, client)
	}

	return repeat(n, ageWorkers, func(ctx context.Context, i int) error {
		client := clients[i%ageWorkers]
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, kgo.StringRecord("in a transaction")).FirstErr(); err != nil {
			return err
		}
		return client.EndTransaction(ctx, i%3 != 0)
	})
}

// addProducers writes one record with each of n new producer ids.
func (c *agedCluster) addProducers(n int) error {
	if err := c.lead(1); err != nil {
		return err
	}
	return repeat(n, ageWorkers, func(ctx context.Context, _ int) error {
		id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: kafkaproto.ProducerID(id.ProducerID)}})
		builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("once")})
		records, err := builder.Build()
		if err := cmp.Or(kerr.ErrorForCode(id.ErrorCode), err); err != nil {
			return err
		}

		req := kmsg.NewPtrProduceRequest()
		req.Acks = -1
		req.Topics = []kmsg.ProduceRequestTopic{{
			Topic: agedTopic, TopicID: c.topicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}}
		resp, err := req.RequestWith(ctx, c.client.Broker(1))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *agedCluster) addTransactionalIDs(n int) error {
	return repeat(n, ageWorkers, func(ctx context.Context, i int) error {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = new(fmt.Sprint(abandonedID, i))
		req.TransactionTimeoutMillis = 60_000

		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func (c *agedCluster) awaitExpiredIDs() error {
	return c.poll("the expiry of transactional ids", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		listed, err := admin.ListTransactions(ctx, nil, nil)
		return !slices.ContainsFunc(listed.TransactionalIDs(), func(id string) bool { return strings.HasPrefix(id, abandonedID) }), err
	})
}

func (c *agedCluster) finishJobs(n int) error {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	worker, err := loadOptions{Address: c.addresses(), Topic: agedQueue}.shareConsumer(fail, kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer worker.Close()
	if err := c.fill(agedQueue, n); err != nil {
		return err
	}

	for n > 0 {
		polling, cancel := context.WithTimeout(ctx, givenUp)
		jobs := worker.PollFetches(polling)
		cancel()
		worker.MarkAcks(kgo.AckAccept)
		if err := cmp.Or(context.Cause(ctx), jobs.Err()); err != nil {
			return err
		}
		n -= jobs.NumRecords()
	}
	return cmp.Or(worker.FlushAcks(ctx), context.Cause(ctx))
}

func (c *agedCluster) addGroups(n int) error {
	c.groups = make([]string, n)
	return repeat(n, ageWorkers, func(ctx context.Context, i int) error {
		c.groups[i] = fmt.Sprint("group-", i)
		return c.admin.CommitAllOffsets(ctx, c.groups[i], offsetOf(agedTopic, 1))
	})
}

func (c *agedCluster) churnTopics(n int) error {
	return repeat(n, 4, func(ctx context.Context, i int) error {
		name := fmt.Sprint("temporary-", i)
		if _, err := c.admin.CreateTopic(ctx, 1, 3, nil, name); err != nil {
			return err
		}
		_, err := c.admin.DeleteTopic(ctx, name)
		return err
	})
}

// upload awaits the upload of each of n records. A commit before each gives the next backup something new.
func (c *agedCluster) upload(n int) error {
	one := func(ctx context.Context, _ int) error {
		record, err := c.client.ProduceSync(ctx, kgo.StringRecord("uploaded")).First()
		if err := cmp.Or(err, c.admin.CommitAllOffsets(ctx, "reader", offsetOf(agedTopic, record.Offset))); err != nil {
			return err
		}
		return c.poll("an upload", func(ctx context.Context, _ *kadm.Client) (bool, error) {
			listed, err := c.admin.ListLatestRemoteOffsets(ctx, agedTopic)
			return listed[agedTopic][0].Offset >= record.Offset, err
		})
	}
	return c.withSetting(uploadInterval, "100", func() error { return repeat(n, 1, one) })
}

func (c *agedCluster) elect(n int) error {
	return repeat(n, 1, func(_ context.Context, i int) error { return c.lead((i+1)%3 + 1) })
}

// expire removes the history's producers, and then its groups, records and objects, in the order of the default limits.
func (c *agedCluster) expire() error {
	err := c.withSetting(producerExpiration, "1", func() error {
		return c.poll("the expiry of producers", func(ctx context.Context, admin *kadm.Client) (bool, error) {
			time.Sleep(awaitRetention)
			described, err := admin.DescribeProducers(ctx, kadm.TopicsSet{agedTopic: {0: {}}})
			return len(described.SortedProducers()) == 0, err
		})
	})
	if err != nil {
		return err
	}

	ctx := context.Background()
	deleted, err := c.admin.DeleteGroups(ctx, c.groups...)
	if err := cmp.Or(err, deleted.Error(), c.deleteRecords(ctx, agedTopic, -1), c.deleteRecords(ctx, agedQueue, -1)); err != nil {
		return err
	}

	time.Sleep(awaitRetention) // Retention must roll the segment before it has a new record.
	return c.upload(1)
}

func (c *agedCluster) writeLiveData() error {
	c.idleRates = nil
	if err := c.lead(1); err != nil {
		return err
	}
	record, err := c.client.ProduceSync(context.Background(), kgo.StringRecord("live")).First()
	c.liveFrom = record.Offset
	return cmp.Or(err, c.transact(100))
}
