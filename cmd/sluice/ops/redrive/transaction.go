package redrive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// abortTimeout need not follow the distance: 13 round trips of 150 ms fit, and no result depends on the wait.
const (
	maxBatchRecords = 500
	maxBatchBytes   = 4 << 20
	// recordOverhead and batchOverhead are upper bounds for the framing in a record batch.
	recordOverhead = 32
	batchOverhead  = 128
	abortTimeout   = 2 * time.Second
)

// ClientOptions returns the options that the client of a run needs.
func ClientOptions(group string) []kgo.Opt {
	return []kgo.Opt{
		kgo.TransactionalID(group), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(64 << 20), // batch.add applies each topic's own limit
		kgo.ProducerBatchCompression(kgo.ZstdCompression(), kgo.NoCompression()),
		kgo.MetadataMinAge(250 * time.Millisecond),
	}
}

// batch is the work of one transaction.
type batch struct {
	partition  int32 // of the dead-letter topic
	next       int64 // the offset after its last dead letter
	records    []*kgo.Record
	bytes      int
	limit      int // the lowest max.message.bytes of its topics
	skipped    []error
	repeated   int64
	discarded  int
	groups     []string         // of the sent and discarded dead letters
	unselected []finished.Range // stay pending
	progress   Progress         // after the commit
}

// add appends a record unless the batch could then exceed a topic's max.message.bytes. The first always fits.
func (b *batch) add(r *kgo.Record, topicLimit int) bool {
	size := sizeOf(r) + recordOverhead*(1+len(r.Headers))
	limit := min(cmp.Or(b.limit, maxBatchBytes), topicLimit)
	if len(b.records) > 0 && (len(b.records) == maxBatchRecords || batchOverhead+b.bytes+size > limit) {
		return false
	}
	b.records, b.bytes, b.limit = append(b.records, r), b.bytes+size, limit
	return true
}

// commit writes a batch and its offset atomically. An interrupt does not abort it, because consumers with
// read_uncommitted isolation would receive the aborted records as well as those of the next run.
func (r *run) commit(ctx context.Context, b *batch) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
	defer cancel()
	if len(b.records) > 0 {
		if err := r.cl.BeginTransaction(); err != nil {
			return err
		}
	}
	// The offset goes first, so that a failure to store it leaves no aborted records.
	err := retry.Do(ctx, func() error { return r.addOffset(ctx, b) })
	end := r.endWithoutRecords
	if err == nil && len(b.records) > 0 {
		end, err = r.cl.EndTransaction, r.produce(ctx, b.records)
	}
	if err == nil {
		return end(ctx, kgo.TryCommit)
	}
	abort, cancelAbort := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancelAbort()
	_ = end(abort, kgo.TryAbort) // otherwise the next run or the transaction timeout aborts it
	return err
}

// endWithoutRecords ends a transaction that the client considers empty. It uses EndTxn version 4, because later versions
// assign a new producer epoch, which the client would not learn.
func (r *run) endWithoutRecords(ctx context.Context, commit kgo.TransactionEndTry) error {
	id, epoch, err := r.cl.ProducerID(ctx)
	if err == nil && r.ender == nil {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.EndTxn), 4)
		r.ender, err = kgo.NewClient(append(slices.Clone(r.cl.ConnectOptions), kgo.MaxVersions(versions))...)
	}
	if err != nil {
		return err
	}
	return retry.Do(ctx, func() error {
		req := &kmsg.EndTxnRequest{TransactionalID: r.Group, ProducerID: id, ProducerEpoch: epoch, Commit: bool(commit)}
		resp, err := req.RequestWith(ctx, r.ender)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// produce does not use ProduceSync, which waits past its context for records that are in flight.
func (r *run) produce(ctx context.Context, records []*kgo.Record) error {
	results := make(chan error, len(records))
	for _, record := range records {
		r.cl.Produce(ctx, record, func(record *kgo.Record, err error) {
			if err != nil {
				err = &WriteError{Topic: record.Topic, Partition: record.Partition, Err: err}
			}
			results <- err
		})
	}
	if err := r.cl.Flush(ctx); err != nil {
		return err
	}
	var first error
	for range records {
		first = cmp.Or(first, <-results)
	}
	return first
}

func (r *run) addOffset(ctx context.Context, b *batch) error {
	id, epoch, err := r.cl.ProducerID(ctx)
	if err != nil {
		return err
	}
	t, err := r.logs.topic(ctx, r.Topic)
	if err != nil {
		return err
	}
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: r.Group, ProducerID: id, ProducerEpoch: epoch, Group: r.Group}
	added, err := add.RequestWith(ctx, r.cl)
	if err != nil {
		return err
	}
	if added.ErrorCode != 0 {
		return kerr.ErrorForCode(added.ErrorCode)
	}
	req := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: r.Group, Group: r.Group, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: r.Topic, TopicID: t.id,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: b.partition, Offset: b.progress.offset(), LeaderEpoch: b.progress.epoch, Metadata: &b.progress.metadata},
			},
		}},
	}
	resp, err := req.RequestWith(ctx, r.cl)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}
