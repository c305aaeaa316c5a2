package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
)

// maxRemembered bounds the origins that a run remembers in order to recognize repeated dead letters.
const maxRemembered = 100_000

// Options describe a run.
type Options struct {
	Topic   string // the dead-letter topic
	Group   string // stores the progress, and is the transactional id
	To      string // replaces the original topics, if set
	Limit   int64  // the maximum number of records; 0 means all
	DryRun  bool
	Timeout time.Duration // of each read and each transaction
	// OnSkip receives each ErrUnrecoverable that the run has passed. If it is nil, the first one ends the run.
	OnSkip func(error)
	// OnBatch, if set, receives the number of records of each committed transaction.
	OnBatch func(records int)
}

// Result counts the committed work of a run.
type Result struct {
	Records  map[string]int64 // by destination topic
	Skipped  int64
	Repeated int64 // dead letters of a record that the run had already sent
}

type run struct {
	Options
	cl     retry.Client
	logs   *logs
	left   int64 // records until Limit
	sent   map[origin]bool
	result Result
}

// Run redrives the dead letters that exist when it starts, so a record that fails again waits for the next run.
// The client needs ClientOptions. The result is valid after an error too.
func Run(ctx context.Context, cl retry.Client, o Options) (Result, error) {
	r := &run{
		Options: o, cl: cl, logs: newLogs(cl.Client), left: cmp.Or(o.Limit, math.MaxInt64),
		sent: make(map[origin]bool), result: Result{Records: make(map[string]int64)},
	}
	start, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	var pending []offsetRange
	err := cl.Do(start, func(reader *kgo.Client) (err error) {
		pending, err = r.pending(start, reader)
		return err
	})
	for partition := 0; err == nil && partition < len(pending); partition++ {
		err = r.drain(ctx, int32(partition), pending[partition])
	}
	return r.result, err
}

type offsetRange struct{ from, to int64 }

// pending fences earlier runs and returns the remaining dead letters of each partition.
func (r *run) pending(ctx context.Context, reader *kgo.Client) ([]offsetRange, error) {
	adm := kadm.NewClient(reader)
	if !r.DryRun {
		if _, _, err := r.cl.ProducerID(ctx); err != nil {
			return nil, fmt.Errorf("transactional id %q: %w", r.Group, err)
		}
	}
	starts, startErr := adm.ListStartOffsets(ctx, r.Topic)
	ends, endErr := adm.ListEndOffsets(ctx, r.Topic)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return nil, fmt.Errorf("offsets of topic %s: %w", r.Topic, err)
	}
	var ranges []offsetRange
	for n := range int32(len(ends[r.Topic])) {
		ranges = append(ranges, offsetRange{starts[r.Topic][n].Offset, ends[r.Topic][n].Offset})
	}
	if err := r.skipCommitted(ctx, reader, ranges); err != nil {
		return nil, fmt.Errorf("offsets of group %q: %w", r.Group, err)
	}
	return ranges, nil
}

// skipCommitted advances the ranges to the committed offsets. It names each partition, because a request for
// all offsets omits a partition whose first offset is still part of a transaction.
func (r *run) skipCommitted(ctx context.Context, reader *kgo.Client, ranges []offsetRange) error {
	t, err := r.logs.topic(ctx, r.Topic)
	if err != nil {
		return err
	}
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group, group.Topics = r.Group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: r.Topic, TopicID: t.id}}
	for n := range int32(len(ranges)) {
		group.Topics[0].Partitions = append(group.Topics[0].Partitions, n)
	}
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{group}, RequireStable: !r.DryRun}
	resp, err := req.RequestWith(ctx, reader)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				if p.Partition >= 0 && int(p.Partition) < len(ranges) {
					ranges[p.Partition].from = max(ranges[p.Partition].from, p.Offset)
				}
			}
		}
	}
	return err
}

func (r *run) drain(ctx context.Context, partition int32, pending offsetRange) error {
	for pending.from < pending.to && r.left > 0 {
		b := &batch{partition: partition, next: pending.from}
		stopped := r.fill(ctx, b, pending.to)
		if b.next > pending.from && !r.DryRun {
			if err := r.commit(ctx, b); err != nil {
				return fmt.Errorf("dead letters from %s/%d@%d: %w", r.Topic, partition, pending.from, err)
			}
		}
		for _, record := range b.records {
			r.result.Records[record.Topic]++
		}
		for _, err := range b.skipped {
			r.OnSkip(err)
		}
		if r.OnBatch != nil {
			r.OnBatch(len(b.records))
		}
		r.result.Skipped += int64(len(b.skipped))
		r.result.Repeated += b.repeated
		if err := cmp.Or(ctx.Err(), stopped); err != nil {
			return err
		}
		pending.from = b.next
	}
	return nil
}

// fill adds dead letters before end to a batch. After an error the batch holds those that precede the failed one.
func (r *run) fill(ctx context.Context, b *batch, end int64) error {
	read, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	letters, err := r.logs.fetch(read, r.Topic, b.partition, b.next)
	if err == nil && letters.next <= b.next {
		err = kerr.OffsetNotAvailable
	}
	if err != nil {
		return fmt.Errorf("read %s/%d@%d: %w", r.Topic, b.partition, b.next, err)
	}
	for _, letter := range letters.records {
		if b.next = min(letter.Offset, end); b.next == end || r.left == 0 {
			return nil
		}
		full, err := r.take(ctx, b, letter)
		if err != nil {
			err = fmt.Errorf("dead letter %s/%d@%d: %w", r.Topic, b.partition, letter.Offset, err)
		}
		if errors.Is(err, ErrUnrecoverable) && r.OnSkip != nil {
			b.skipped = append(b.skipped, err)
		} else if full || err != nil {
			return err
		}
	}
	b.next = min(letters.next, end)
	return nil
}

// take adds the record of one dead letter to a batch, unless the batch is full.
func (r *run) take(ctx context.Context, b *batch, letter *kgo.Record) (full bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	from, err := originOf(letter)
	if err != nil {
		return false, err
	}
	if r.sent[from] {
		b.repeated++
		return false, nil
	}
	if letter.Key == nil && letter.Value == nil { // no copy
		if letter, err = r.logs.original(ctx, from); err != nil {
			return false, err
		}
	}
	destination, err := r.logs.topic(ctx, cmp.Or(r.To, from.topic))
	if err != nil {
		return false, err
	}
	name, limit, err := r.logs.writable(ctx, cmp.Or(r.To, from.topic))
	if err != nil {
		return false, err
	}
	record := contentOf(letter)
	record.Topic, record.Partition = name, from.partition%int32(max(len(destination.leaders), 1))
	if !b.add(record, limit) {
		return true, nil
	}
	r.left--
	if len(r.sent) == maxRemembered {
		clear(r.sent)
	}
	r.sent[from] = from.topicID != "" // without the id, the same offset may belong to another topic of that name
	return false, nil
}
