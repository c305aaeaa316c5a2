package offsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// Query selects a range in partitions.
type Query struct {
	Topics     []string
	Partitions []int32 // of every topic; empty means all
	Range      Range
	Committed  bool // the log ends at the last stable offset
	// Only, if set, narrows the partitions further. The others may be offline.
	Only func(ops.Partition) bool
}

// Span is a resolved range. It lies within the log, except that To is MaxInt64 for an unbounded range.
type Span struct {
	From, To   int64
	Start, End int64 // of the log
}

// Spans holds a range for each partition.
type Spans = map[ops.Partition]Span

// Clamp returns the offset of the log that is nearest to base+distance. The base must not be negative.
func (s Span) Clamp(base, distance int64) int64 { return max(base+min(distance, s.End-base), s.Start) }

// Resolve returns the offsets of a range. It waits for partitions that have no leader.
func Resolve(ctx context.Context, c *ops.Client, q Query) (Spans, error) {
	if len(q.Topics) == 0 {
		return nil, ops.Errorf(ops.Invalid, "no topic is selected")
	}
	return ops.Get(ctx, c, func(c *ops.Client) (Spans, error) {
		r := resolver{q, c, Spans{}}
		return r.spans, r.resolve(ctx)
	})
}

// MissingPartition returns the error for a partition that does not exist.
func MissingPartition(topic string, partition int32) error {
	return ops.Codef(ops.NotFound, kerr.UnknownTopicOrPartition, "topic %q has no partition %d", topic, partition)
}

type resolver struct {
	Query
	c     *ops.Client
	spans Spans
}

func (r resolver) resolve(ctx context.Context) error {
	details, err := r.c.Topics(ctx, r.Topics...)
	if err != nil {
		return err
	}
	for _, t := range details {
		for _, n := range r.Partitions {
			if _, ok := t.Partitions[n]; !ok {
				return MissingPartition(t.Topic, n)
			}
		}
	}
	ends := (*kadm.Client).ListEndOffsets
	if r.Committed {
		ends = (*kadm.Client).ListCommittedOffsets
	}
	if err := r.list(ctx, ends, func(s *Span, o kadm.ListedOffset) { s.End = o.Offset }); err != nil {
		return err
	}
	if err := r.list(ctx, (*kadm.Client).ListStartOffsets, func(s *Span, o kadm.ListedOffset) { s.Start = o.Offset }); err != nil {
		return err
	}
	if err := r.place(ctx, r.Range.From, func(s *Span, at int64) { s.From, s.To = at, math.MaxInt64 }); err != nil || !r.Range.Bounded {
		return err
	}
	return r.place(ctx, r.Range.To, func(s *Span, at int64) { s.To = max(at, s.From) })
}

// place resolves one end of the range in each partition.
func (r resolver) place(ctx context.Context, p Position, set func(*Span, int64)) error {
	if p.Whence == AtTime {
		after := func(adm *kadm.Client, ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			return adm.ListOffsetsAfterMilli(ctx, max(p.N, 0), topics...) // Negative timestamps have special meanings.
		}
		return r.list(ctx, after, func(s *Span, o kadm.ListedOffset) { set(s, s.Clamp(0, o.Offset)) })
	}
	for k, s := range r.spans {
		origins := [...]int64{FromStart: s.Start, FromEnd: s.End, AfterFrom: s.From}
		set(&s, s.Clamp(origins[p.Whence], p.N))
		r.spans[k] = s
	}
	return nil
}

func (q Query) selects(p ops.Partition) bool {
	return (len(q.Partitions) == 0 || slices.Contains(q.Partitions, p.Number)) && (q.Only == nil || q.Only(p))
}

func (r resolver) list(ctx context.Context, list Lister, set func(*Span, kadm.ListedOffset)) error {
	found, err := list(r.c.Admin, ctx, r.Topics...)
	leaderless, err := withoutLeader(err)
	if err != nil {
		return err
	}
	for _, p := range leaderless {
		if r.selects(p) {
			return ops.Explain(fmt.Sprintf("offsets of %s/%d", p.Topic, p.Number), kerr.LeaderNotAvailable,
				"the partition has no leader; check the broker logs")
		}
	}
	found.Each(func(o kadm.ListedOffset) {
		if p := (ops.Partition{Topic: o.Topic, Number: o.Partition}); r.selects(p) {
			err = cmp.Or(err, ops.Explain("offsets of "+p.Topic, o.Err, ops.Unreadable(o.Err)))
			s := r.spans[p]
			set(&s, o)
			r.spans[p] = s
		}
	})
	return err
}

// Lister is a method of kadm.Client that lists one kind of offset.
type Lister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// Listed holds one offset for each available partition.
type Listed kadm.ListedOffsets

// At returns the offset of a partition, or -1 if it is unavailable.
func (l Listed) At(topic string, partition int32) int64 {
	if o, ok := l[topic][partition]; ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// Available lists offsets without waiting for partitions that have no leader.
func Available(ctx context.Context, c *ops.Client, list Lister, topics []string) (Listed, error) {
	return ops.Get(ctx, c, func(c *ops.Client) (Listed, error) {
		found, err := list(c.Admin, ctx, topics...)
		_, err = withoutLeader(err)
		return Listed(found), err
	})
}

// withoutLeader extracts the leaderless partitions from the error of ListOffsets. It returns any other error.
func withoutLeader(err error) ([]ops.Partition, error) {
	var shards *kadm.ShardErrors
	if !errors.As(err, &shards) {
		return nil, err
	}
	var out []ops.Partition
	for _, s := range shards.Errs {
		req, ok := s.Req.(*kmsg.ListOffsetsRequest)
		if !ok || !errors.Is(s.Err, kerr.LeaderNotAvailable) {
			return nil, err
		}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				out = append(out, ops.Partition{Topic: t.Topic, Number: p.Partition})
			}
		}
	}
	slices.SortFunc(out, groupadmin.ComparePartitions)
	return out, nil
}
