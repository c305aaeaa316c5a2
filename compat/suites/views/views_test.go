package views

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

const (
	source = "orders"
	view   = "orders.eu"
)

type world struct {
	*testing.T
	brokers []*cluster.Broker
	client  *kgo.Client
	admin   *kadm.Client
}

// TestGroupKeepsItsPlace follows a group with auto.offset.reset=latest, which skips records whenever it is reset.
// Before each leader change it rests after a match that retention has deleted.
func TestGroupKeepsItsPlace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := start(t)
		w.produce("eu")
		last := w.produce("eu")
		w.consume(kgo.NewOffset().AtStart(), 0, 1)
		afterChange := func(wantOffsets int64) {
			t.Helper()
			w.wantOffsets(wantOffsets)
			last = w.produce("eu")
			w.consume(kgo.NewOffset().AtEnd(), last)
		}

		t.Log("kill the leader")
		w.expire(1, 2, 3)
		first := w.leader()
		w.brokers[first-1].Kill()
		afterChange(last + 1)
		w.wantOutOfRange(1)

		t.Log("return to the former leader, which has never served the last match")
		w.brokers[first-1].Restart()
		w.reassign(first)
		w.expire(first)
		afterChange(last + 1)

		t.Log("move to a replica that never held the deleted matches")
		w.expire(first)
		w.reassign(first%3 + 1)
		afterChange(0)
	})
}

// TestViewAndLookupOnBinary looks up a small record. A lookup has a deadline, so the large one runs on virtual time.
func TestViewAndLookupOnBinary(t *testing.T) {
	t.Parallel()
	w := start(t)
	w.resumeAfterKill()
	w.readLargeRecord()
	small := kgo.KeyStringRecord("asia", "value")
	w.must(w.client.ProduceSync(w.Context(), small).FirstErr())
	w.lookUp(small)
}

func TestLookupOfALargeRecord(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := start(t)
		w.resumeAfterKill()
		w.lookUp(w.readLargeRecord())
	})
}

// resumeAfterKill resumes a group on the view after kill -9 of the leader, and then leaves only that broker's replica.
func (w *world) resumeAfterKill() {
	w.produce("us")
	w.consume(kgo.NewOffset().AtStart(), w.produce("eu"))
	first := w.leader()
	w.brokers[first-1].Kill()
	w.consume(kgo.NewOffset().AtEnd(), w.produce("eu"))
	w.brokers[first-1].Restart()
	w.reassign(first)
}

func start(t *testing.T) *world {
	w := &world{T: t, brokers: cluster.StartSeveral(t, 3, cluster.Options{Overrides: []string{
		"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=100",
	}})}
	w.client = w.connect(kgo.DefaultProduceTopic(source), kgo.ProducerBatchMaxBytes(30<<20),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxVersions(ask.Versions()))
	t.Cleanup(w.client.Close)
	w.admin = kadm.NewClient(w.client)
	w.eventually(func(ctx context.Context) error {
		_, err := w.admin.CreateTopic(ctx, 1, 3, map[string]*string{
			"max.message.bytes": kadm.StringPtr("31457280"), "min.insync.replicas": kadm.StringPtr("1"), "index.keys": kadm.StringPtr("key"),
		}, source)
		return err
	})
	_, err := w.admin.CreateTopic(t.Context(), -1, -1, map[string]*string{
		"view.source": kadm.StringPtr(source), "view.filter": kadm.StringPtr("key = 'eu'"),
	}, view)
	w.must(err)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) eventually(try func(context.Context) error) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), site.Patience)
	defer cancel()
	site.Eventually(w.T, func() error { return try(ctx) })
}

func (w *world) connect(opts ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, b := range w.brokers {
		if b.Running() {
			seeds = append(seeds, b.Address())
		}
	}
	client, err := process.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.UnknownTopicRetries(-1))...)
	w.must(err)
	return client
}

func (w *world) produce(key string) int64 {
	r := kgo.KeyStringRecord(key, "value")
	w.must(w.client.ProduceSync(w.Context(), r).FirstErr())
	return r.Offset
}

// consume joins the group, reads exactly the given offsets, commits and leaves.
func (w *world) consume(reset kgo.Offset, want ...int64) (records []*kgo.Record) {
	w.Helper()
	client := w.connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics(view), kgo.ConsumeResetOffset(reset),
		kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.Context(), site.Patience)
	defer cancel()
	var got []int64
	for len(got) < len(want) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got, records = append(got, r.Offset), append(records, r) })
	}
	if !slices.Equal(got, want) {
		w.Fatalf("the group read offsets %v, want %v", got, want)
	}
	w.eventually(client.CommitUncommittedOffsets)
	return records
}

// expire writes a record that does not match, and waits until retention has emptied the log on the given brokers.
func (w *world) expire(nodes ...int32) {
	w.Helper()
	end := w.produce("us") + 1
	w.setRetention("1")
	for _, n := range nodes {
		w.eventually(func(context.Context) error {
			files, _ := filepath.Glob(filepath.Join(w.brokers[n-1].DataDir(), source+"-0", "*.log"))
			if len(files) != 1 || filepath.Base(files[0]) != fmt.Sprintf("%020d.log", end) {
				return fmt.Errorf("broker %d still has %v", n, files)
			}
			return nil
		})
	}
	w.setRetention("-1")
}

func (w *world) setRetention(ms string) {
	w.eventually(func(ctx context.Context) error {
		resp, err := w.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, source)
		if err != nil {
			return err
		}
		return resp[0].Err
	})
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: source, ConfigNames: []string{"retention.ms"},
	}}
	for i := range w.brokers { // or the next leader could still delete a new match
		w.eventually(func(ctx context.Context) error {
			w.client.ForceMetadataRefresh()
			resp, err := describe.RequestWith(ctx, w.client.Broker(i+1))
			if err == nil && (len(resp.Resources[0].Configs) != 1 || *resp.Resources[0].Configs[0].Value != ms) {
				err = fmt.Errorf("broker %d has not applied retention.ms=%s", i+1, ms)
			}
			return err
		})
	}
}

func (w *world) awaitPartition(ready func(kadm.PartitionDetail) bool) (p kadm.PartitionDetail) {
	w.Helper()
	w.eventually(func(ctx context.Context) error {
		topics, err := w.admin.ListTopics(ctx, source)
		if p = topics[source].Partitions[0]; err == nil && !ready(p) {
			err = fmt.Errorf("the partition is %+v", p)
		}
		return err
	})
	return p
}

func (w *world) leader() int32 {
	return w.awaitPartition(func(p kadm.PartitionDetail) bool { return p.Leader > 0 }).Leader
}

// reassign makes one broker the only replica.
func (w *world) reassign(node int32) {
	w.Helper()
	w.eventually(func(ctx context.Context) error {
		resp, err := w.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{source: {0: {node}}})
		return errors.Join(err, resp.Error())
	})
	w.awaitPartition(func(p kadm.PartitionDetail) bool { return p.Leader == node && len(p.Replicas) == 1 })
}

// wantOffsets checks the start and the end of a view that holds no record.
func (w *world) wantOffsets(want int64) {
	w.Helper()
	for _, list := range []func(context.Context, ...string) (kadm.ListedOffsets, error){w.admin.ListStartOffsets, w.admin.ListEndOffsets} {
		var listed kadm.ListedOffsets
		w.eventually(func(ctx context.Context) (err error) {
			listed, err = list(ctx, view)
			return errors.Join(err, listed.Error())
		})
		if got, ok := listed.Lookup(view, 0); !ok || got.Offset != want {
			w.Errorf("listed %+v, want offset %d", got, want)
		}
	}
}

// wantOutOfRange checks that a consumer which has missed a deleted match is notified.
func (w *world) wantOutOfRange(offset int64) {
	w.Helper()
	client := w.connect(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{view: {0: kgo.NewOffset().At(offset)}}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.Context(), site.Patience)
	defer cancel()
	if err := client.PollFetches(ctx).Err(); !errors.Is(err, kerr.OffsetOutOfRange) {
		w.Errorf("fetch at %d: got %v", offset, err)
	}
}

// readLargeRecord reads a record of 20 MB through the view.
func (w *world) readLargeRecord() *kgo.Record {
	large := kgo.KeySliceRecord([]byte("eu"), bytes.Repeat([]byte("0123456789"), 2<<20))
	w.must(w.client.ProduceSync(w.Context(), large).FirstErr())
	if got := w.consume(kgo.NewOffset().AtEnd(), large.Offset)[0]; !bytes.Equal(got.Value, large.Value) {
		w.Errorf("the view returned %d bytes", len(got.Value))
	}
	return large
}

// lookUp finds a record on a broker that has to ask the leader.
func (w *world) lookUp(want *kgo.Record) {
	found, err := ask.New(w.client.Broker(int(w.leader()%3+1))).Latest(w.Context(), source, want.Key)
	w.must(err)
	if !bytes.Equal(found.Value, want.Value) {
		w.Errorf("the lookup returned %d bytes", len(found.Value))
	}
}
