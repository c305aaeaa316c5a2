package history

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
)

const offsetsTopic = "__consumer_offsets"

// storedCommits is the group's commits in the order of __consumer_offsets.
type storedCommits struct {
	offsets map[Place][]int64
	partial bool // earlier commits are missing, as after a compaction
}

// follows reports whether a commit of offset was stored after one of later, or may have been in the missing part.
func (s *storedCommits) follows(p Place, offset, later int64) bool {
	at := slices.Index(s.offsets[p], later)
	if s.partial && at <= 0 {
		return true
	}
	return at >= 0 && slices.Contains(s.offsets[p][at:], offset)
}

// add takes the records of the log in order.
func (s *storedCommits) add(r *kgo.Record, afterGap bool) error {
	if afterGap {
		s.partial = true
		clear(s.offsets)
	}
	var key kmsg.OffsetCommitKey
	isCommit := !r.Attrs.IsControl() && r.Value != nil && key.ReadFrom(r.Key) == nil && key.Version <= 1
	if !isCommit || key.Group != Group {
		return nil
	}

	var value kmsg.OffsetCommitValue
	if err := value.ReadFrom(r.Value); err != nil {
		return fmt.Errorf("decode the commit at offset %d: %w", r.Offset, err)
	}
	p := Place{Topic: key.Topic, Partition: key.Partition}
	s.offsets[p] = append(s.offsets[p], value.Offset)
	return nil
}

// readStored reads the group's partition of __consumer_offsets.
func (l *Load) readStored() (storedCommits, error) {
	stored := storedCommits{offsets: map[Place][]int64{}}
	cl, err := l.client(kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return stored, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	end, err := groupLogEnd(ctx, kadm.NewClient(cl))
	if err != nil {
		return stored, err
	}

	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{offsetsTopic: {end.Partition: kgo.NewOffset().AtStart()}})
	for next := int64(0); next < end.Offset; {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return stored, fmt.Errorf("at offset %d of %d: %w", next, end.Offset, ctx.Err())
		}
		for r := range fetches.RecordsAll() {
			if err := stored.add(r, r.Offset != next); err != nil {
				return stored, err
			}
			next = r.Offset + 1
		}
	}
	return stored, nil
}

// groupLogEnd retries, because a leader may have just changed.
func groupLogEnd(ctx context.Context, admin *kadm.Client) (kadm.ListedOffset, error) {
	for {
		ends, err := admin.ListEndOffsets(ctx, offsetsTopic)
		if err == nil {
			err = ends.Error()
		}
		if n := len(ends[offsetsTopic]); err == nil && n > 0 {
			return ends[offsetsTopic][coord.PartitionOf(Group, int32(n))], nil
		}
		select {
		case <-ctx.Done():
			return kadm.ListedOffset{}, fmt.Errorf("list the end offsets: %w (last error: %w)", ctx.Err(), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
