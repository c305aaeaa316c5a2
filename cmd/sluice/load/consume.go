package load

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/retry"
)

// stampBytes is the size of the run ID and the send time at the start of an end-to-end value.
const stampBytes = 16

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
	unread := map[int32]int64{}
	for partition, end := range ends[o.Topic] {
		if end.Offset > starts[o.Topic][partition].Offset {
			unread[partition] = end.Offset
		}
	}
	client.AddConsumePartitions(positions(starts))
	var m meter
	failed := unreadable{}
	result, err := o.run(ctx, &m, []worker{func(ctx context.Context) error { return o.readTo(ctx, client, unread, failed, &m) }})
	if err == nil && result.Records == 0 && len(unread) > 0 && len(failed) == 0 { // A broker delays the error of an unreadable object.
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

// readTo reads until each partition in unread has reached its offset.
func (o Options) readTo(ctx context.Context, client *kgo.Client, unread map[int32]int64, failed unreadable, m *meter) error {
	for read := int64(0); len(unread) > 0; {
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
				return nil
			}
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if n := len(p.Records); n > 0 && p.Records[n-1].Offset+1 >= unread[p.Partition] {
				delete(unread, p.Partition)
			}
		})
	}
	clear(failed)
	return nil
}

// EndToEnd measures the time from producing a record to consuming it. It ignores the records of other producers.
// Values must have at least 16 bytes.
func EndToEnd(ctx context.Context, o Options) (Result, error) {
	if slices.ContainsFunc(o.Values, func(v []byte) bool { return len(v) < stampBytes }) {
		return Result{}, fmt.Errorf("an end-to-end load needs values of at least %d bytes", stampBytes)
	}
	client, err := o.NewClient()
	if err != nil {
		return Result{}, err
	}
	defer client.Close()
	ends, err := o.offsets(ctx, kadm.NewClient(client).ListEndOffsets)
	if err != nil {
		return Result{}, err
	}
	client.AddConsumePartitions(positions(ends))
	var acks, m meter
	acks.reset()
	runID, epoch := rand.Uint64(), time.Now()
	workers := o.producers(&acks, func(value []byte) []byte {
		value = slices.Clone(value)
		binary.BigEndian.PutUint64(value, runID)
		binary.BigEndian.PutUint64(value[8:], uint64(time.Since(epoch)))
		return value
	})
	return o.run(ctx, &m, append(workers, func(ctx context.Context) error {
		for read := int64(0); o.Records == 0 || read < o.Records; {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			now := time.Since(epoch)
			for r := range fetches.RecordsAll() {
				if len(r.Value) >= stampBytes && binary.BigEndian.Uint64(r.Value) == runID {
					m.count(r.Value)
					m.observe(now - time.Duration(binary.BigEndian.Uint64(r.Value[8:])))
					read++
				}
			}
		}
		return nil
	}))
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
