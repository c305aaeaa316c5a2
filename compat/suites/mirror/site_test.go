package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// side is a source or a target, with a client.
type side struct {
	*site.Site
	*kadm.Client
	kafka *kgo.Client
}

var fewShards = []string{
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"group.initial.rebalance.delay.ms=0",
}

func startSite(t testing.TB, nodes int, settings ...string) *side {
	started := site.Start(t, nodes, slices.Concat(fewShards, settings)...)
	s := siteAt(t, started.Servers())
	s.Brokers = started.Brokers
	return s
}

func siteAt(t testing.TB, servers string, login ...kgo.Opt) *side {
	s := &side{Site: &site.Site{T: t, Bootstrap: servers, ClientOpts: append([]kgo.Opt{
		kgo.MaxVersions(ask.Versions()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(50), kgo.FetchMaxWait(100 * time.Millisecond),
	}, login...)}}
	s.kafka = s.Connect()
	s.Client = kadm.NewClient(s.kafka)
	return s
}

// write produces n records to a partition. They have ten different keys.
func (s *side) write(c *kgo.Client, topic string, partition int32, n int) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
	defer cancel()
	s.Must(c.ProduceSync(ctx, sampleRecords(topic, partition, n)...).FirstErr())
}

// awaitPartitions waits until every broker knows that a topic has n partitions. As in Kafka, only the broker that
// responded to CreatePartitions knows it at once.
func (s *side) awaitPartitions(topic string, n int) {
	s.T.Helper()
	for _, b := range s.Brokers {
		direct := s.Connect(kgo.SeedBrokers(b.Address())).SeedBrokers()[0]
		s.Eventually(func() error {
			resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(s.T.Context(), direct)
			if err == nil && len(resp.Topics[0].Partitions) != n {
				err = fmt.Errorf("%s lists %d partitions of %s, want %d", b.Address(), len(resp.Topics[0].Partitions), topic, n)
			}
			return err
		})
	}
}

func sampleRecords(topic string, partition int32, n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: partition, Key: fmt.Appendf(nil, "k%d-%d", partition, i%10), Value: fmt.Appendf(nil, "%0100d", time.Now().UnixNano()),
			Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, i)}},
		})
	}
	return records
}

// begin leaves a transaction open with five records in each of some partitions.
func (s *side) begin(id, topic string, partitions ...int32) *kgo.Client {
	c := s.Connect(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	s.Must(c.BeginTransaction())
	for _, p := range partitions {
		s.write(c, topic, p, 5)
	}
	return c
}

// listed returns the result of ListStartOffsets or ListEndOffsets by partition.
func (s *side) listed(list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) map[int32]int64 {
	s.T.Helper()
	found := map[int32]int64{}
	s.Eventually(func() error {
		all, err := list(s.T.Context(), topic)
		if err != nil {
			return err
		}
		clear(found)
		all.Each(func(o kadm.ListedOffset) { found[o.Partition] = o.Offset })
		return all.Error()
	})
	return found
}

// read returns all records and markers of a topic that has no open transaction.
func (s *side) read(topic string, level kgo.IsolationLevel) (all []*kgo.Record) {
	s.T.Helper()
	left := s.listed(s.ListEndOffsets, topic)
	for p, start := range s.listed(s.ListStartOffsets, topic) {
		if start == left[p] {
			delete(left, p)
		}
	}
	c := s.Connect(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
	defer cancel()
	for len(left) > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.T.Fatalf("read %s up to %v: %v", topic, left, err)
		}
		for _, r := range fetches.Records() {
			if all = append(all, r); r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		}
	}
	return all
}

func (s *side) committedRecords(topic string) []*kgo.Record {
	s.T.Helper()
	return slices.DeleteFunc(s.read(topic, kgo.ReadCommitted()), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

func recordLines(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		lines = append(lines, fmt.Sprintf("%d/%012d %d %q=%q %q codec=%d txn=%t", r.Partition, r.Offset, r.Timestamp.UnixMilli(),
			r.Key, r.Value, r.Headers, r.Attrs.CompressionType(), r.Attrs.IsTransactional()))
	}
	slices.Sort(lines)
	return lines
}

// equals compares topics with their source at both isolation levels. With superset, the source may have compacted more.
func (s *side) equals(source *side, superset bool, topics ...string) {
	s.T.Helper()
	for _, topic := range topics {
		bounds := func(s *side) string {
			return fmt.Sprint(s.listed(s.ListStartOffsets, topic), s.listed(s.ListEndOffsets, topic))
		}
		if got, want := bounds(s), bounds(source); got != want {
			s.T.Errorf("%s has the start and end offsets %s, want %s", topic, got, want)
		}
		for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
			got, want := recordLines(s.read(topic, level)), recordLines(source.read(topic, level))
			if len(want) == 0 || !superset && len(got) != len(want) {
				s.T.Errorf("%s at level %v has %d records and its source %d", topic, level, len(got), len(want))
			}
			for _, line := range want {
				if _, found := slices.BinarySearch(got, line); !found {
					s.T.Fatalf("%s at level %v lacks %.300s", topic, level, line)
				}
			}
		}
	}
}

// awaitCopy waits until the mirror "m" has everything that a topic of the source has now.
func (s *side) awaitCopy(source *side, topic string) {
	s.T.Helper()
	left := source.listed(source.ListEndOffsets, topic)
	s.Eventually(func() error {
		status, err := mirrors.Get(s.T.Context(), s.kafka, "m")
		for _, p := range status.Partitions {
			if p.Topic == topic && p.State == mirrors.Copying && p.End >= left[p.Partition] {
				delete(left, p.Partition)
			}
		}
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%s has not reached %v: %+v", topic, left, status)
		}
		return err
	})
}

func (s *side) commit(group, topic string, offset int64) {
	s.T.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: 77, Metadata: "checkpoint"})
	s.Must(reconnecting(func() error { return s.CommitAllOffsets(s.T.Context(), group, offsets) }))
}

// reconnecting repeats a request that failed on a connection from before a broker's restart. franz-go does not retry
// a coordinator lookup in that case.
func reconnecting(request func() error) (err error) {
	for range 4 { // three brokers can each have one such connection
		if err = request(); !errors.Is(err, io.EOF) && !errors.As(err, new(*net.OpError)) {
			break
		}
	}
	return err
}

// hasOffset checks a group's offset for partition 0.
func (s *side) hasOffset(group, topic string, offset int64, epoch int32) error {
	var all kadm.OffsetResponses
	err := reconnecting(func() (err error) {
		all, err = s.FetchOffsets(s.T.Context(), group)
		return err
	})
	if got, _ := all.Lookup(topic, 0); err == nil && (got.At != offset || got.LeaderEpoch != epoch || got.Metadata != "checkpoint") {
		err = fmt.Errorf("group %s has %+v, want offset %d and epoch %d", group, got, offset, epoch)
	}
	return err
}

func (s *side) deleteBefore(topic string, offset int64) {
	s.T.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset})
	deleted, err := s.DeleteRecords(s.T.Context(), offsets)
	s.Must(err)
	s.Must(deleted.Error())
}

// compacted creates a topic and writes to it until compaction has left gaps between and within its batches.
func (s *side) compacted(topic string) {
	s.Sluice("topic create " + topic + " -p 1 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01")
	c := s.Connect(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	s.Eventually(func() error {
		unique := &kgo.Record{Topic: topic, Key: fmt.Append(nil, time.Now().UnixNano()), Value: []byte("kept")}
		s.write(c, topic, 0, 30)
		s.Must(c.ProduceSync(s.T.Context(), append(sampleRecords(topic, 0, 20), unique)...).FirstErr())
		if all := s.read(topic, kgo.ReadUncommitted()); all[len(all)-1].Offset < int64(len(all))+150 {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
}
