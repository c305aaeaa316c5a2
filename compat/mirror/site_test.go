package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const patience = 90 * time.Second

// site is a cluster with a client.
type site struct {
	*kadm.Client
	t       *testing.T
	brokers []*cluster.Broker
	servers string
	kafka   *kgo.Client
	login   []kgo.Opt
}

var fewShards = []string{
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"group.initial.rebalance.delay.ms=0",
}

func startSite(t *testing.T, nodes int, settings ...string) *site {
	o := cluster.Options{Overrides: slices.Concat(fewShards, settings), ReadyWithin: patience}
	var brokers []*cluster.Broker
	if nodes == 1 {
		brokers = append(brokers, cluster.Start(t, o))
	} else {
		brokers = cluster.StartSeveral(t, nodes, o)
	}
	var addresses []string
	for _, b := range brokers {
		addresses = append(addresses, b.Address())
	}
	s := siteAt(t, strings.Join(addresses, ","))
	s.brokers = brokers
	return s
}

func siteAt(t *testing.T, servers string, login ...kgo.Opt) *site {
	s := &site{t: t, servers: servers, login: login}
	s.kafka = s.client()
	s.Client = kadm.NewClient(s.kafka)
	return s
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(s.servers, ",")...), kgo.MaxVersions(ask.Versions()), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(50), kgo.FetchMaxWait(100 * time.Millisecond),
	}, s.login, opts)...)
	s.check(err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) eventually(try func() error) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(150 * time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			s.check(err)
			return
		}
	}
}

// try runs a sluice command and checks its exit status and that its output matches a pattern.
func (s *site) try(status int, pattern, command string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, cluster.Binary(s.t), append(strings.Fields(command), "-b", s.servers)...)
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != status || !regexp.MustCompile(pattern).Match(out) {
		return "", fmt.Errorf("sluice %s: status %d, want %d and %q:\n%s", command, got, status, pattern, out)
	}
	return string(out), nil
}

func (s *site) expect(status int, pattern, command string) string {
	s.t.Helper()
	out, err := s.try(status, pattern, command)
	s.check(err)
	return out
}

func (s *site) run(command string) { s.t.Helper(); s.expect(0, "", command) }

// await repeats a command until it succeeds with matching output.
func (s *site) await(pattern, command string) {
	s.t.Helper()
	s.eventually(func() error { _, err := s.try(0, pattern, command); return err })
}

// write produces n records to a partition. They have ten different keys.
func (s *site) write(c *kgo.Client, topic string, partition int32, n int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	s.check(c.ProduceSync(ctx, sampleRecords(topic, partition, n)...).FirstErr())
}

// awaitPartitions waits until every broker knows that a topic has n partitions. As in Kafka, only the broker that
// responded to CreatePartitions knows it at once.
func (s *site) awaitPartitions(topic string, n int) {
	s.t.Helper()
	for _, b := range s.brokers {
		direct := s.client(kgo.SeedBrokers(b.Address())).SeedBrokers()[0]
		s.eventually(func() error {
			resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(s.t.Context(), direct)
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
func (s *site) begin(id, topic string, partitions ...int32) *kgo.Client {
	c := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	s.check(c.BeginTransaction())
	for _, p := range partitions {
		s.write(c, topic, p, 5)
	}
	return c
}

// listed returns the result of ListStartOffsets or ListEndOffsets by partition.
func (s *site) listed(list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) map[int32]int64 {
	s.t.Helper()
	found := map[int32]int64{}
	s.eventually(func() error {
		all, err := list(s.t.Context(), topic)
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
func (s *site) read(topic string, level kgo.IsolationLevel) (all []*kgo.Record) {
	s.t.Helper()
	left := s.listed(s.ListEndOffsets, topic)
	for p, start := range s.listed(s.ListStartOffsets, topic) {
		if start == left[p] {
			delete(left, p)
		}
	}
	c := s.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for len(left) > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("read %s up to %v: %v", topic, left, err)
		}
		for _, r := range fetches.Records() {
			if all = append(all, r); r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		}
	}
	return all
}

func (s *site) committedRecords(topic string) []*kgo.Record {
	s.t.Helper()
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
func (s *site) equals(source *site, superset bool, topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		bounds := func(s *site) string {
			return fmt.Sprint(s.listed(s.ListStartOffsets, topic), s.listed(s.ListEndOffsets, topic))
		}
		if got, want := bounds(s), bounds(source); got != want {
			s.t.Errorf("%s has the start and end offsets %s, want %s", topic, got, want)
		}
		for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
			got, want := recordLines(s.read(topic, level)), recordLines(source.read(topic, level))
			if len(want) == 0 || !superset && len(got) != len(want) {
				s.t.Errorf("%s at level %v has %d records and its source %d", topic, level, len(got), len(want))
			}
			for _, line := range want {
				if _, found := slices.BinarySearch(got, line); !found {
					s.t.Fatalf("%s at level %v lacks %.300s", topic, level, line)
				}
			}
		}
	}
}

// awaitCopy waits until the mirror "m" has everything that a topic of the source has now.
func (s *site) awaitCopy(source *site, topic string) {
	s.t.Helper()
	left := source.listed(source.ListEndOffsets, topic)
	s.eventually(func() error {
		status, err := mirrors.Get(s.t.Context(), s.kafka, "m")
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

func (s *site) commit(group, topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: 77, Metadata: "checkpoint"})
	s.check(reconnecting(func() error { return s.CommitAllOffsets(s.t.Context(), group, offsets) }))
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
func (s *site) hasOffset(group, topic string, offset int64, epoch int32) error {
	var all kadm.OffsetResponses
	err := reconnecting(func() (err error) {
		all, err = s.FetchOffsets(s.t.Context(), group)
		return err
	})
	if got, _ := all.Lookup(topic, 0); err == nil && (got.At != offset || got.LeaderEpoch != epoch || got.Metadata != "checkpoint") {
		err = fmt.Errorf("group %s has %+v, want offset %d and epoch %d", group, got, offset, epoch)
	}
	return err
}

func (s *site) deleteBefore(topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset})
	deleted, err := s.DeleteRecords(s.t.Context(), offsets)
	s.check(err)
	s.check(deleted.Error())
}

// compacted creates a topic and writes to it until compaction has left gaps between and within its batches.
func (s *site) compacted(topic string) {
	s.run("topic create " + topic + " -p 1 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01")
	c := s.client(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	s.eventually(func() error {
		unique := &kgo.Record{Topic: topic, Key: fmt.Append(nil, time.Now().UnixNano()), Value: []byte("kept")}
		s.write(c, topic, 0, 30)
		s.check(c.ProduceSync(s.t.Context(), append(sampleRecords(topic, 0, 20), unique)...).FirstErr())
		if all := s.read(topic, kgo.ReadUncommitted()); all[len(all)-1].Offset < int64(len(all))+150 {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
}

// leaderOf returns the broker that leads partition 0.
func (s *site) leaderOf(topic string) (leader *cluster.Broker) {
	s.eventually(func() error {
		all, err := s.ListTopics(s.t.Context(), topic)
		if id := all[topic].Partitions[0].Leader; id > 0 {
			leader = s.brokers[id-1]
		} else if err == nil {
			err = fmt.Errorf("%s has no leader", topic)
		}
		return err
	})
	return leader
}
