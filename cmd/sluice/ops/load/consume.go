package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// failurePause follows a poll that has only errors.
const failurePause = 50 * time.Millisecond

// lastFetchTimeout limits the wait for the reason why a load has read nothing.
const lastFetchTimeout = 10 * time.Second

// defaultListTimeout limits the retries of listing offsets in a load without a Timeout.
const defaultListTimeout = time.Minute

// Consume reads the topic from its start, without a group, and stops at the end offsets that it had at the call.
// It retries a partition whose storage fails, and returns that error if the load ends before the partition recovers.
func Consume(ctx context.Context, o Options) (Result, error) {
	client, err := o.NewClient(kgo.KeepRetryableFetchErrors(), kgo.KeepControlRecords()) // A partition can end with a marker.
	if err != nil {
		return Result{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	starts, err := o.offsets(ctx, admin.ListStartOffsets)
	if err != nil {
		return Result{}, err
	}
	ends, err := o.offsets(ctx, admin.ListEndOffsets)
	if err != nil {
		return Result{}, err
	}
	rest := remainder{}
	for partition, end := range ends[o.Topic] {
		if start := starts[o.Topic][partition]; end.Offset > start.Offset {
			rest[partition] = unread{next: start.Offset, end: end.Offset, since: time.Now()}
		}
	}
	client.AddConsumePartitions(positions(starts))
	var m meter
	failed := unreadable{}
	read := func(ctx context.Context) error { return o.readTo(ctx, client, rest, failed, &m) }
	result, err := o.run(ctx, &m, []worker{read}, func(*Result) {})
	rest.addTo(&result, time.Now())                                             // The worker, which owns rest, has ended only now.
	if err == nil && result.Records == 0 && len(rest) > 0 && len(failed) == 0 { // A broker delays the error of an unreadable object.
		last, cancel := context.WithTimeout(ctx, lastFetchTimeout)
		defer cancel()
		if fetches := client.PollFetches(last); last.Err() == nil {
			err = failed.update(fetches)
		}
	}
	if ctx.Err() == nil && (err == nil || errors.Is(err, context.DeadlineExceeded)) {
		err = cmp.Or(failed.err(o.Topic), err)
	}
	return result, err
}

// readTo reads until each partition in rest has reached its end, or the load has its records.
func (o Options) readTo(ctx context.Context, client *kgo.Client, rest remainder, failed unreadable, m *meter) error {
	for read := int64(0); len(rest) > 0; {
		fetches := client.PollFetches(ctx)
		if err := failed.update(fetches); err != nil {
			return err
		}
		if fetches.NumRecords() == 0 { // The client does not back off from the errors that it reports.
			pause(ctx, failurePause)
		}
		for r := range fetches.RecordsAll() {
			if r.Attrs.IsControl() {
				continue
			}
			m.count(r.Value)
			if read++; read == o.Records {
				clear(failed)
				clear(rest)
				return nil
			}
		}
		rest.advance(fetches, time.Now())
	}
	clear(failed)
	return nil
}

func (o Options) offsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error)) (kadm.ListedOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(o.Timeout, defaultListTimeout))
	defer cancel()
	listed, err := retry.Value(ctx, func() (kadm.ListedOffsets, error) {
		listed, err := list(ctx, o.Topic)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
			err = shards.Errs[0].Err
		}
		return listed, cmp.Or(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("list the offsets of topic %q: %w", o.Topic, err)
	}
	return listed, nil
}

// positions omits leader epochs, so that the client fetches without validating them first.
func positions(listed kadm.ListedOffsets) map[string]map[int32]kgo.Offset {
	offsets := listed.KOffsets()
	for _, partitions := range offsets {
		for partition, offset := range partitions {
			partitions[partition] = offset.WithEpoch(-1)
		}
	}
	return offsets
}
