package assembly

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

// queue is a single-node broker in virtual time, with topic "jobs" and one member of share group "workers".
type queue struct {
	*testing.T
	*Broker
	options Options
	request kmsg.ShareFetchRequest // the next one, without topics
	topic   string                 // that the member reads
}

func runQueue(t *testing.T, test func(*queue), groupSettings ...string) {
	runQueueOn(t, vfs.Memory(), test, groupSettings...)
}

func runQueueOn(t *testing.T, fsys vfs.FS, test func(*queue), groupSettings ...string) {
	synctest.Test(t, func(t *testing.T) {
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
			"group.share.max.share.sessions": "2", "log.cleaner.dedupe.buffer.size": "1048576",
		}})
		q := &queue{T: t, topic: "jobs", request: kmsg.ShareFetchRequest{
			Version: 2, GroupID: new("workers"), MemberID: new("a"), MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: 500,
		}}
		q.must(err)
		q.options = Options{
			Config: config.NewResolver(static), FS: fsys, Dir: "/data", Clock: clock.System,
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		}
		q.Broker = start(t, q.options)
		defer func() { q.must(q.Close()) }()
		q.create("jobs")
		q.set(meta.ResourceGroup, "workers", "share.auto.offset.reset=earliest")
		q.set(meta.ResourceGroup, "workers", groupSettings...)
		q.must(resultOf(func(done func(error)) {
			q.API.Groups.ShareGroupStatus("workers", true, func(_ bool, err error) { done(err) })
		}))
		test(q)
	})
}

func resultOf[T any](begin func(done func(T))) T {
	result := make(chan T, 1)
	begin(func(v T) { result <- v })
	return <-result
}

func (q *queue) must(err error) {
	q.Helper()
	if err != nil {
		q.Fatal(err)
	}
}

func (q *queue) restart() {
	q.must(q.Close())
	q.Broker, q.request.ShareSessionEpoch = start(q.T, q.options), 0
}

func (q *queue) create(name string, settings ...string) {
	topic := meta.NewTopic{Name: name, Partitions: -1, Replication: -1}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		topic.Config = append(topic.Config, meta.ConfigValue{Name: key, Value: &value})
	}
	res, err := quorum.Call[meta.CreateTopicsResult](q.Controller, meta.CreateTopics{Topics: []meta.NewTopic{topic}})
	q.must(err)
	q.must(res.Topics[0].Err)
}

func (q *queue) set(kind meta.ResourceType, name string, settings ...string) {
	q.Helper()
	resource := meta.AlterResource{Type: kind, Name: name}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		resource.Ops = append(resource.Ops, meta.AlterOp{Name: key, Value: &value})
	}
	res, err := quorum.Call[meta.AlterConfigsResult](q.Controller, meta.AlterConfigs{Resources: []meta.AlterResource{resource}})
	q.must(err)
	q.must(res.Resources[0].Err)
}

func (q *queue) jobs() *engine.Partition { return q.Engine.Get("jobs", 0) }

func (q *queue) id() kafkaproto.TopicID { return q.Controller.Image().Topic(q.topic).ID }

func (q *queue) append(b batch.Batch, err error) {
	q.must(err)
	res, err := q.jobs().Append(b, engine.AppendOptions{NowMs: time.Now().UnixMilli(), Producer: producer.CheckOptions{Origin: producer.Coordinator}})
	q.must(err)
	q.must(resultOf(func(done func(error)) { q.jobs().WhenAppended(res, done) }))
}

// jobBatch has a record for each word. The word is the value, its first letter is the key, and what follows an @ is
// the header "at".
func jobBatch(o batch.BuilderOptions, words string) (batch.Batch, error) {
	b := batch.NewBuilder(o)
	for word := range strings.FieldsSeq(words) {
		value, at, delayed := strings.Cut(word, "@")
		r := batch.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(value[:1]), Value: []byte(value)}
		if delayed {
			r.Headers = []batch.RecordHeader{{Key: "at", Value: []byte(at)}}
		}
		b.Add(r)
	}
	return b.Build()
}

func (q *queue) produce(words string) {
	q.append(jobBatch(batch.BuilderOptions{Codec: batch.Snappy}, words))
}

func (q *queue) eachRecord(batches []byte, visit func(*batch.Record)) {
	_, err := batch.Scan(batches, func(_ int, b batch.Batch) (bool, error) {
		q.must(b.VerifyCRC())
		return true, b.Each(batch.ReadLimit(), func(r *batch.Record) (bool, error) {
			visit(r)
			return true, nil
		})
	})
	q.must(err)
}

// delivery is the result of a fetch.
type delivery struct {
	values []string // of the acquired records; a redelivery ends in #count
	sent   int      // records in the response, acquired or not
	ranges []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	err    error
}

func (q *queue) fetch() delivery {
	req := q.request
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: q.id(), Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	q.request.ShareSessionEpoch++
	resp, err := resultOf(func(done func(*share.FetchResult)) { q.API.Shares.Fetch(context.Background(), nil, 1, &req, nil, done) }).Inline()
	if q.must(err); len(resp.Topics) == 0 {
		return delivery{err: kerr.ErrorForCode(resp.ErrorCode)}
	}
	p := resp.Topics[0].Partitions[0]
	d := delivery{ranges: p.AcquiredRecords, err: kerr.ErrorForCode(p.ErrorCode)}
	rest := d.ranges
	q.eachRecord(p.Records, func(r *batch.Record) {
		for len(rest) > 0 && rest[0].LastOffset < int64(r.Offset) {
			rest = rest[1:]
		}
		if d.sent++; len(rest) > 0 && rest[0].FirstOffset <= int64(r.Offset) {
			d.values = append(d.values, strings.TrimSuffix(fmt.Sprintf("%s#%d", r.Value, rest[0].DeliveryCount), "#1"))
		}
	})
	return d
}

func (q *queue) expect(want string) delivery {
	q.Helper()
	d := q.fetch()
	if got := strings.Join(d.values, " "); got != want || d.err != nil {
		q.Fatalf("fetched %.200q (%v), want %.200q", got, d.err, want)
	}
	return d
}

// expectAt expects a waiting fetch to return at a time.
func (q *queue) expectAt(at time.Time, want string) delivery {
	q.Helper()
	q.request.MaxWaitMillis = 10_000
	d := q.expect(want)
	if late := time.Since(at); late < 0 || late > 5*time.Millisecond {
		q.Fatalf("%q arrived %v after it was due", want, late)
	}
	q.request.MaxWaitMillis = 500
	return d
}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func (q *queue) acknowledge(batches ...ackBatch) error {
	req := &kmsg.ShareAcknowledgeRequest{
		GroupID: q.request.GroupID, MemberID: q.request.MemberID, ShareSessionEpoch: q.request.ShareSessionEpoch, IsRenewAck: true,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: q.id(), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}},
		}},
	}
	q.request.ShareSessionEpoch++
	resp := resultOf(func(done func(*kmsg.ShareAcknowledgeResponse)) { q.API.Shares.Acknowledge(req, nil, done) })
	q.must(kerr.ErrorForCode(resp.ErrorCode))
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// ack acknowledges consecutive offsets.
func (q *queue) ack(first int64, types ...int8) {
	q.Helper()
	q.must(q.acknowledge(ackBatch{FirstOffset: first, LastOffset: first + int64(len(types)) - 1, AcknowledgeTypes: types}))
}

func (q *queue) ackAll(d delivery, kind int8) {
	q.Helper()
	var all []ackBatch
	for _, r := range d.ranges {
		all = append(all, ackBatch{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{kind}})
	}
	q.must(q.acknowledge(all...))
}

func (q *queue) starts() map[kafkaproto.PartitionID]share.Position {
	return resultOf(func(done func(map[kafkaproto.PartitionID]share.Position)) {
		q.API.Shares.Positions("workers", func(starts map[kafkaproto.PartitionID]share.Position, err error) {
			if err != nil {
				q.Error(err)
			}
			done(starts)
		})
	})
}

// expectStart checks the durable start offset after the background work has had its turn.
func (q *queue) expectStart(want kafkaproto.Offset) {
	q.Helper()
	time.Sleep(6 * time.Second)
	if got, ok := q.starts()[kafkaproto.PartitionID{Topic: q.id()}]; got.Start != want || !ok {
		q.Fatalf("start offset %d (stored: %v), want %d", got.Start, ok, want)
	}
}

func (q *queue) seek(offset int64) {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: q.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	resp := resultOf(func(done func(*kmsg.AlterShareGroupOffsetsResponse)) { q.API.Shares.AlterOffsets(req, nil, done) })
	q.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// problems returns the broker's problems of one kind.
func (q *queue) problems(kind string) []health.Problem {
	return slices.DeleteFunc(q.Problems(), func(p health.Problem) bool { return p.Kind != kind })
}

// unfinishedDeleted counts by topic the records that a limit removed before all listed groups had finished them.
func (q *queue) unfinishedDeleted() map[string]int64 {
	return host.Find[*acked.Retention](&q.parts).Lost()
}
