package tiering

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// evictAll are the settings of a topic that keeps no uploaded record on disk.
const evictAll = "remote.storage.enable=true retention.ms=-1 local.retention.ms=1"

// coldTopic is partition 0 of a topic, and the records that a test has written to it.
type coldTopic struct {
	*rig
	name      string
	client    *kgo.Client
	all       []*kgo.Record
	committed []*kgo.Record
}

func (r *rig) newColdTopic(name, flags string) *coldTopic {
	r.Sluice("topic create " + name + " -p 1 -c segment.bytes=1048576 -c " + strings.ReplaceAll(evictAll, " ", " -c ") + " " + flags)
	return &coldTopic{rig: r, name: name, client: r.Connect(kgo.MaxVersions(ask.Versions()))}
}

// write produces 100 records of 4 KiB. Record n has the key n modulo 50, and the value {"n":n} with a schema id.
func (c *coldTopic) write(ctx context.Context, producer *kgo.Client, schema int) (records []*kgo.Record) {
	for n := len(c.all); len(records) < 100; n++ {
		records = append(records, &kgo.Record{
			Topic: c.name, Key: []byte("k" + strconv.Itoa(n%50)), Timestamp: time.UnixMilli(1_700_000_000_000 + int64(n)),
			Value: fmt.Appendf(binary.BigEndian.AppendUint32([]byte{0}, uint32(schema)), `{"n":%d,"padding":"%4000d"}`, n, n),
		})
	}
	c.Must(producer.ProduceSync(ctx, records...).FirstErr())
	c.all = append(c.all, records...)
	return records
}

func (c *coldTopic) producer(opts ...kgo.Opt) *kgo.Client {
	return c.Connect(append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10), kgo.UnknownTopicRetries(-1))...)
}

// awaitListed waits until ListOffsets returns an offset for a timestamp.
func (c *coldTopic) awaitListed(timestamp, want int64) {
	c.T.Helper()
	c.Eventually(func() error {
		req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = timestamp
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		resp, err := req.RequestWith(c.T.Context(), c.client)
		if err != nil {
			return err
		}
		if got := resp.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != want || timestamp == -5 && (got.LeaderEpoch >= 0) != (want >= 0) {
			return fmt.Errorf("ListOffsets for %d: %+v, want offset %d", timestamp, got, want)
		}
		return nil
	})
}

// fetchFrom makes one request to a broker, and returns the offset after the batches that it received.
func (c *coldTopic) fetchFrom(broker int, off int64) (next int64, err error) {
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &c.name}}}).RequestWith(c.T.Context(), c.client)
	if err != nil {
		return off, err
	}
	req, topic, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = off, 1<<20
	topic.Topic, topic.Partitions = c.name, []kmsg.FetchRequestTopicPartition{p}
	topic.TopicID = meta.Topics[0].TopicID
	req.MinBytes, req.MaxWaitMillis, req.Topics = 1, 300, []kmsg.FetchRequestTopic{topic}
	resp, err := req.RequestWith(c.T.Context(), c.client.Broker(broker))
	if err != nil {
		return off, err
	}
	got := resp.Topics[0].Partitions[0]
	if got.ErrorCode == kerr.OffsetOutOfRange.Code {
		c.T.Errorf("broker %d resets a consumer at offset %d", broker, off)
	}
	if _, err = batch.Scan(got.RecordBatches, func(_ int, b batch.Batch) (bool, error) {
		if int64(b.BaseOffset()) > off {
			c.T.Errorf("broker %d skips from offset %d to %d", broker, off, b.BaseOffset())
		}
		off = int64(b.NextOffset())
		return true, b.VerifyCRC()
	}); err != nil {
		return off, err
	}
	return off, kerr.ErrorForCode(got.ErrorCode)
}

func (c *coldTopic) awaitFetched(broker int, off, to int64) {
	c.T.Helper()
	c.Eventually(func() (err error) {
		for last := int64(-1); off < to && off > last && err == nil; {
			last = off
			off, err = c.fetchFrom(broker, off)
		}
		if err == nil && off < to {
			err = fmt.Errorf("broker %d has returned the records up to offset %d of %d", broker, off, to)
		}
		return err
	})
}

// prints checks that a command prints the offsets of those records that keep selects, in any order.
func (r *rig) prints(line string, records []*kgo.Record, keep func(*kgo.Record) bool) {
	r.T.Helper()
	var want []string
	for _, record := range records {
		if keep == nil || keep(record) {
			want = append(want, strconv.FormatInt(record.Offset, 10))
		}
	}
	slices.Sort(want)
	r.Eventually(func() error {
		result := r.Try(line + ` -f %o\n`)
		if got := slices.Sorted(strings.FieldsSeq(result.Stdout)); result.Status != 0 || len(got) == 0 || !slices.Equal(got, want) {
			return fmt.Errorf("sluice %s: status %d and offsets %v, want %v: %s", line, result.Status, got, want, result.Stderr)
		}
		return nil
	})
}

// newOrders writes six transactions and aborts every third. It returns when no broker has a record on its disk.
func newOrders(ctx context.Context, t *testing.T) (c *coldTopic, end int64) {
	r := &rig{dir: t.TempDir()}
	r.Site = site.StartWithRegistry(t, 3, slices.Concat(fast, []string{
		"sluice.remote.url=file://" + r.dir, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1", "group.share.min.heartbeat.interval.ms=300", "group.share.heartbeat.interval.ms=300",
	})...)
	c = r.newColdTopic("orders", "-r 3 -c confluent.value.schema.validation=true -c index.keys=key,field:$.n")
	c.awaitListed(-5, -1)
	c.awaitListed(-6, -1)
	registry, err := sr.NewClient(sr.URLs(r.RegistryURLs()...), sr.HTTPClient(process.HTTPClient(nil)))
	r.Must(err)
	var schema sr.SubjectSchema
	r.Eventually(func() (err error) {
		schema, err = registry.CreateSchema(ctx, "orders-value", sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object"}`})
		return err
	})
	producer := c.producer(kgo.TransactionalID("orders"))
	for n := range 6 {
		r.Must(producer.BeginTransaction())
		records, commit := c.write(ctx, producer, schema.ID), n%3 != 1
		if r.Must(producer.EndTransaction(ctx, kgo.TransactionEndTry(commit))); commit {
			c.committed = append(c.committed, records...)
		}
	}
	end = c.all[len(c.all)-1].Offset + 2 // after the marker
	c.awaitListed(-4, end)
	r.Poll("the eviction on all brokers", func() bool {
		return !slices.ContainsFunc([]int{1, 2, 3}, func(broker int) bool {
			files := r.Files(broker, "orders-0/*.log")
			return len(files) != 1 || !strings.HasSuffix(files[0], fmt.Sprintf("%020d.log", end))
		})
	})
	return c, end
}

func TestEveryReaderOfEvictedRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*site.Patience)
		defer cancel()
		c, end := newOrders(ctx, t)
		one := c.all[357]
		for timestamp, want := range map[int64]int64{-2: 0, -3: end - 1, -5: end - 1, -6: -1, c.all[57].Timestamp.UnixMilli(): 57} {
			c.awaitListed(timestamp, want)
		}
		for broker := range 3 {
			c.awaitFetched(broker+1, 0, end)
		}
		c.prints("consume orders -e --read-uncommitted", c.all, nil)
		c.prints("consume orders -e --read-committed", c.committed, nil)

		sameKey := func(r *kgo.Record) bool { return string(r.Key) == string(one.Key) }
		isOne := func(r *kgo.Record) bool { return r == one }
		c.prints("get orders k7 --history", c.committed, sameKey)
		c.prints("get orders 357 --by field:$.n --history", c.committed, isOne)
		c.Await(`(?s)"indexed": ?\[\s*\{.*"scanned": ?\[\]`, "get orders 357 --by field:$.n --history -o json")
		var found *ask.Answer
		c.Eventually(func() (err error) {
			if found, err = ask.New(c.client).Ask(ctx, ask.Query{Topic: "orders", Field: "field:$.n", Value: []byte("357"), Limit: 1}); err == nil && len(found.Records) != 1 {
				err = fmt.Errorf("found %+v", found)
			}
			return err
		})
		c.Await(`357`, "message "+found.Records[0].ID.String())
		c.Responds(c.Brokers[0].HTTP(), "/topics/orders/lookup?key=k7", 200, "8 versions")
		c.Responds(c.Brokers[0].HTTP(), fmt.Sprint("/topics/orders/record?partition=0&offset=", one.Offset), 200, "357")

		c.Sluice("topic create orders.k7 -c view.source=orders -c view.filter=key='k7'")
		c.prints("consume orders.k7 -e --read-committed", c.committed, sameKey)
		c.Sluice("config set group jobs share.auto.offset.reset=earliest share.isolation.level=read_committed")
		c.prints(fmt.Sprint("consume orders --share -g jobs -n ", len(c.committed)), c.committed, nil)

		// The copy is tiered too. After a restart it resumes without its store.
		store := site.NewStore(t)
		standby := startOn(t, 1, "", store.Settings()...)
		standby.Sluice("mirror create primary --topics orders --from " + c.Servers())
		standby.prints("consume orders -e --read-committed", c.committed, nil)
		standby.Sluice("config set topic orders remote.storage.enable=true local.retention.ms=1")
		standby.Poll("the eviction of all but the last records", func() bool {
			files := standby.Files(1, "orders-0/*.log")
			return len(files) == 2 && strings.HasSuffix(files[1], fmt.Sprintf("%020d.log", end))
		})
		standby.Stop(1)
		store.Fail()
		standby.Start(1)
		later := c.write(ctx, c.producer(), int(binary.BigEndian.Uint32(one.Value[1:])))
		standby.prints(fmt.Sprint("consume orders -e --read-uncommitted -o ", end), later, nil)
		store.Heal()
		c.committed = append(c.committed, later...)
		standby.awaitEvicted("orders")
		standby.prints("consume orders -e --read-committed", c.committed, nil)

		c.Leader("orders").Kill()
		c.prints("consume orders -e --read-committed", c.committed, nil)
		c.prints("get orders k7 --history", c.committed, sameKey)
	})
}

// Dynamic settings: remote.log.manager.fetch.max.bytes.per.second, remote.log.index.file.cache.total.size.bytes.
func TestReadLimitsChangeAtRunTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*site.Patience)
		defer cancel()
		c := start(t, 1).newColdTopic("orders", "-c index.keys=key")
		for producer := c.producer(); len(c.all) < 600; {
			c.write(ctx, producer, 0)
		}
		c.awaitListed(-4, 600)
		filters := func() int { return len(c.Files(1, "remote-log-index-cache/*")) }
		c.Poll("filters on disk", func() bool { return c.Try("get orders absent").Status != 0 && filters() > 0 })
		c.Sluice("config set broker remote.log.manager.fetch.max.bytes.per.second=1 remote.log.index.file.cache.total.size.bytes=1")
		c.Poll("an empty cache of filters", func() bool { return filters() == 0 })
		c.Poll("the only download that the rate allows", func() bool { next, _ := c.fetchFrom(1, 0); return next > 0 })
		for range 3 {
			if next, _ := c.fetchFrom(1, 599); next != 599 {
				t.Fatal("a second chunk was downloaded at one byte per second")
			}
		}
		c.Sluice("config set broker remote.log.manager.fetch.max.bytes.per.second=1000000000")
		c.awaitFetched(1, 0, 600)
	})
}
