package browse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	minFetchBytes = 32 << 10
	maxFetchBytes = 1 << 20
	maxHeaders    = 100_000
)

// fetcher reads one partition from its leader.
type fetcher struct {
	leader      *kgo.Broker
	topic       string
	topicID     [16]byte
	partition   int32
	uncommitted bool

	current batch.Header
	decoded int64 // bytes so far, after decompression
}

// visitor receives a record that is valid until it returns. It returns false to stop.
type visitor func(r *batch.Record, marker string) bool

// fetch sends one request, visits its records in [from, to) and returns the offset at which to continue.
func (f *fetcher) fetch(ctx context.Context, from, to int64, visit visitor) (int64, error) {
	got, err := f.request(ctx, from)
	if err != nil {
		return from, ops.Explain(fmt.Sprintf("read %s/%d", f.topic, f.partition), err, ops.Unreadable(err))
	}
	aborted := newAborted(got.AbortedTransactions)
	for rest, before := got.RecordBatches, f.decoded; from < to && f.decoded-before < cheapWindowBytes; {
		b, err := batch.First(rest)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err == nil && (f.uncommitted || !aborted.hides(b)) {
			to, err = f.walk(ctx, b, from, to, visit)
		}
		if err != nil {
			return from, fmt.Errorf("cannot read the batch at %s/%d@%d: %s", f.topic, f.partition, from, err.Error())
		}
		f.decoded += batch.HeaderSize
		rest, from = rest[b.Size():], max(from, int64(b.NextOffset()))
	}
	return min(from, to), nil
}

func (f *fetcher) request(ctx context.Context, from int64) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = f.partition, from, int32(min(minFetchBytes+f.decoded, maxFetchBytes))
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 200
	req.Topics = []kmsg.FetchRequestTopic{{Topic: f.topic, TopicID: f.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if !f.uncommitted {
		req.IsolationLevel = 1
	}
	resp, err := req.RequestWith(ctx, f.leader)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // A throttled response is empty.
		return new(kmsg.FetchResponseTopicPartition), kerr.ErrorForCode(resp.ErrorCode)
	}
	got := &resp.Topics[0].Partitions[0]
	if got.ErrorCode == kerr.OffsetOutOfRange.Code || got.LogStartOffset > from {
		return nil, kerr.OffsetNotAvailable // Retention has overtaken the scan. The retry lists the offsets again.
	}
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// EmptyAt reports whether the leader responds that it has no batch at an offset below its high watermark. A leader that
// fails, does not respond or throttles the client gives false.
func EmptyAt(ctx context.Context, c *ops.Client, p ops.Partition, offset int64) bool {
	details, err := c.Topics(ctx, p.Topic)
	if err != nil {
		return false
	}
	topic := details[0]
	f := fetcher{leader: c.Broker(int(topic.Partitions[p.Number].Leader)), topic: p.Topic, topicID: topic.ID, partition: p.Number, uncommitted: true}
	got, err := f.request(ctx, offset)
	return err == nil && len(got.RecordBatches) == 0 && got.HighWatermark > offset
}

// walk returns to, or the offset after the record at which the visitor has stopped.
func (f *fetcher) walk(ctx context.Context, b batch.Batch, from, to int64, visit visitor) (int64, error) {
	f.current = b.Header()
	marker := ""
	if b.IsControl() {
		m, _ := b.Marker() // A batch without a valid marker has no record to visit.
		marker = m.Kind.String()
	}
	decoded, err := b.WalkFor(ctx, batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		switch at := int64(r.Offset); {
		case at < from || at >= to:
			return at < to, nil
		case r.HeaderCount() > maxHeaders:
			return false, fmt.Errorf("record %d has more than %d headers", at, maxHeaders)
		case !visit(r, marker):
			to = at + 1
		}
		return true, nil
	})
	f.decoded += int64(max(decoded, b.Size()))
	return to, err
}

func (f *fetcher) clone(r *batch.Record, marker string) Record {
	c := Record{Marker: marker, Record: ask.Record{
		ID: ask.ID{Topic: f.topicID, Partition: f.partition, Offset: r.Offset}, Topic: f.topic, LeaderEpoch: f.current.LeaderEpoch,
		Timestamp: r.Timestamp, AppendTime: f.current.TimestampType() == batch.LogAppendTime,
		Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), ValueBytes: len(r.Value),
	}}
	if r.Value == nil {
		c.ValueBytes = -1
	}
	for name, value := range r.AllHeaders() {
		c.Headers = append(c.Headers, ask.Header{Key: string(name), Value: bytes.Clone(value)})
	}
	return c
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// aborted tracks the aborted transactions of one response.
type aborted struct {
	ahead []abortedTransaction
	open  map[kafkaproto.ProducerID]bool
}

func newAborted(all []abortedTransaction) *aborted {
	slices.SortFunc(all, func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return &aborted{all, map[kafkaproto.ProducerID]bool{}}
}

// hides reports whether a read_committed consumer skips the batch. It must be called for every batch in order.
func (a *aborted) hides(b batch.Batch) bool {
	for ; len(a.ahead) > 0 && a.ahead[0].FirstOffset <= int64(b.LastOffset()); a.ahead = a.ahead[1:] {
		a.open[kafkaproto.ProducerID(a.ahead[0].ProducerID)] = true
	}
	if b.IsControl() {
		delete(a.open, b.ProducerID())
	}
	return b.IsControl() || b.IsTransactional() && a.open[b.ProducerID()]
}
