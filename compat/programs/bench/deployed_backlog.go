package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The records that a topic gets for each second of the measurement.
const (
	expiredPerSecond = 10_000
	backlogPerSecond = 30_000
)

// backlog is a topic with expired records, followed by those that a late group has yet to read.
// The application's group starts after both.
type backlog struct {
	sys        *system
	load       loadOptions
	records    int64
	expiredEnd kadm.ListedOffsets
	end        kadm.ListedOffsets
}

func (b *backlog) group() string { return b.load.Topic + "-late" }

func fillBacklog(sys *system, o loadOptions) (*backlog, error) {
	b := &backlog{sys: sys, load: o, records: int64(o.Spell.Seconds() * backlogPerSecond)}

	// The expired records are older than segment.ms, so the backlog starts a new segment.
	var err error
	b.expiredEnd, err = b.write(int64(o.Spell.Seconds()*expiredPerSecond), time.Now().AddDate(0, 0, -8), b.group())
	if err != nil {
		return nil, err
	}
	b.end, err = b.write(b.records, time.Now(), o.Topic)

	syscall.Sync() // Otherwise Kafka's writeback of the backlog would be measured.
	return b, err
}

// write appends records, and commits the offsets after them for a group.
func (b *backlog) write(records int64, timestamp time.Time, group string) (end kadm.ListedOffsets, err error) {
	producer, err := b.load.producer()
	if err != nil {
		return nil, err
	}
	defer producer.Close()

	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()
	written := kgo.AbortingFirstErrPromise(producer)
	noise := b.load.values()[0]
	for n := range records {
		r := numberedRecord(n, noise)
		r.Timestamp = timestamp
		producer.Produce(ctx, r, written.Promise())
	}
	if err := written.Err(); err != nil {
		return nil, fmt.Errorf("fill the topic: %w", err)
	}

	err = b.sys.administer(func(ctx context.Context, admin *kadm.Client) (err error) {
		end, err = admin.ListEndOffsets(ctx, b.load.Topic)
		if err = cmp.Or(err, end.Error()); err != nil {
			return err
		}
		return admin.CommitAllOffsets(ctx, group, end.Offsets())
	})
	return end, err
}

// drainWhileDeleting trims the expired records, which Sluice's retention would keep as a backfill, and starts the late
// group. It returns that group's MB/s once it has read the backlog.
func (b *backlog) drainWhileDeleting() (float64, error) {
	err := b.sys.administer(func(ctx context.Context, admin *kadm.Client) error {
		responses, err := admin.DeleteRecords(ctx, b.expiredEnd.Offsets())
		return cmp.Or(err, responses.Error())
	})
	if err != nil {
		return 0, err
	}

	took, err := b.drain()
	if err != nil {
		return 0, err
	}
	return float64(b.records) * float64(b.load.Size) / 1e6 / took.Seconds(), nil
}

// drain returns the time from the group's first assignment until it has read every record of the backlog.
func (b *backlog) drain() (time.Duration, error) {
	var members sync.WaitGroup
	defer members.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), givenUp)
	defer cancel()

	var mu sync.Mutex
	var began, ended time.Time
	seen := make([]bool, b.records)
	missing := b.records
	assigned := func(context.Context, *kgo.Client, map[string][]int32) {
		mu.Lock()
		defer mu.Unlock()
		if began.IsZero() {
			began = time.Now()
		}
	}
	read := func(r *kgo.Record) {
		if r.Offset < b.expiredEnd[r.Topic][r.Partition].Offset || r.Offset >= b.end[r.Topic][r.Partition].Offset {
			return
		}

		mu.Lock()
		defer mu.Unlock()
		n := binary.BigEndian.Uint64(r.Value)
		if seen[n] {
			return
		}
		seen[n] = true
		missing--
		if missing == 0 {
			ended = time.Now()
			cancel()
		}
	}

	for range b.load.Members {
		consumer, err := b.load.member(b.group(), kgo.OnPartitionsAssigned(assigned))
		if err != nil {
			return 0, err
		}
		members.Go(func() {
			defer consumer.Close()
			for ctx.Err() == nil {
				consumer.PollFetches(ctx).EachRecord(read)
			}
		})
	}

	members.Wait()
	if missing > 0 {
		return 0, fmt.Errorf("the late group had not read %d of %d records after %s", missing, b.records, givenUp)
	}
	return ended.Sub(began), nil
}
