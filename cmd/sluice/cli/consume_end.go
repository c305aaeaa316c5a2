package cli

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// ended reports whether the silent partitions have no more records in their ranges, and closes those. Silence alone
// proves nothing: the broker may be downloading records, scanning a view, throttling the client or electing a leader.
func (r *reader) ended(e *env, c *client) (bool, error) {
	committed, err := r.groupPositions(e, c)
	if err != nil {
		return false, c.explain(err)
	}
	for _, k := range slices.SortedFunc(maps.Keys(r.open), groupadmin.ComparePartitions) { // so that the search of r.held continues
		s := r.open[k]
		s.From = max(s.From, committed[k].Offset)
		if r.open[k] = s; s.From < s.To {
			if done, err := r.exhausted(e, c, k); !done {
				return false, c.explain(err)
			}
		}
		r.close(c, k)
	}
	return true, nil
}

// groupPositions returns the committed offsets, because other members may have consumed a part of the ranges.
func (r *reader) groupPositions(e *env, c *client) (groupadmin.Positions, error) {
	if r.group == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	return c.groups().Positions(ctx, groupadmin.Group{Name: r.o.group, Type: groupadmin.Classic})
}

// exhausted asks the leader whether a partition has no record left in its range.
func (r *reader) exhausted(e *env, c *client, k ops.Partition) (bool, error) {
	s, own := r.open[k], r.group == nil || r.group.has(k)
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	q := browse.Query{
		Topic: k.Topic, Partitions: []int32{k.Number}, After: browse.Cursor{k.Number: s.From}, Limit: 1, ScanFor: min(idleEnd, e.timeout/2),
		Uncommitted: own && !r.o.committed, // another member need not commit past markers and aborted records
	}
	next, err := browse.Read(ctx, c.service(), q)
	hidden := err == nil && len(next.Records) == 0 && !next.Unfinished && next.Ends[k.Number] < s.To
	if hidden && own && r.o.awaitsTransactions() {
		return r.onlyUncommittedLeft(ctx, e, c, k, max(s.From, next.Ends[k.Number]))
	}
	if hidden && !own {
		// An open transaction hides the rest of the range. A matcher omits the markers.
		q.After[k.Number], q.Uncommitted = max(s.From, next.Ends[k.Number]), true
		q.Matcher = func(int32) browse.Matcher { return func(*batch.Record) (bool, error) { return true, nil } }
		next, err = browse.Read(ctx, c.service(), q)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		if at, reached := next.Next[k.Number]; reached && mayEndInAGap(e, c) && r.emptyAt(e, c, k, at) {
			return true, nil
		}
		r.sayOnce("%s/%d has returned no records for %s; still waiting for offset %d",
			k.Topic, k.Number, wording.ExactMillis(e.timeout.Milliseconds()), s.From)
		return false, nil
	case err != nil:
		return false, err
	case len(next.Records) > 0 && int64(next.Records[0].ID.Offset) < s.To:
		if !own {
			r.sayOnce("waiting for another member of group %q to consume %s/%d up to offset %d", r.o.group, k.Topic, k.Number, s.To)
		}
		return false, nil
	case next.Unfinished && next.Next[k.Number] < s.To: // it has only passed aborted or empty batches so far
		s.From = next.Next[k.Number]
		r.open[k] = s
		return false, nil
	}
	return true, nil
}

// onlyUncommittedLeft reports whether the rest of a range, which an open transaction holds back, had no committed record when
// the command started. A producer such as Flink always has a transaction open, so its own records are not worth a wait.
func (r *reader) onlyUncommittedLeft(ctx context.Context, e *env, c *client, k ops.Partition, from int64) (bool, error) {
	if r.held == nil || r.held.Partition != k || r.held.From != from {
		r.held = &browse.HeldRange{Partition: k, From: from, To: r.open[k].To, End: r.open[k].End}
	}

	switch committed, err := r.held.HasCommitted(ctx, c.service()); {
	case errors.Is(err, context.DeadlineExceeded):
		r.sayOnce("still searching %s/%d for committed records behind an open transaction", k.Topic, k.Number)
		return false, nil
	case err != nil:
		return false, err
	case committed:
		return false, r.awaitTransaction(e, k)
	case r.held.HasOpen():
		r.sayOnce("the output ends before an open transaction in %s/%d, whose records are not committed yet", k.Topic, k.Number)
	}
	return true, nil
}

// awaitTransaction fails once an open transaction has held back the range for the timeout.
func (r *reader) awaitTransaction(e *env, k ops.Partition) error {
	if r.heldSince.IsZero() {
		r.heldSince = time.Now()
	}
	if time.Since(r.heldSince) < e.timeout {
		r.sayOnce("waiting for an open transaction in %s/%d", k.Topic, k.Number)
		return nil
	}

	remedy := "raise --timeout to wait for it (see sluice txn list)"
	if !r.o.saves() {
		remedy += ", or add --read-committed to end before it"
	}
	return failf(exitUnreachable, "the output omits the records that follow an open transaction in %s/%d; %s", k.Topic, k.Number, remedy)
}

// sayOnce reports why the command has not ended, unless the last report gave the same kind of reason.
func (r *reader) sayOnce(format string, args ...any) {
	if r.said != format {
		r.said = format
		r.progress.say(format, args...)
	}
}

func (r *reader) emptyAt(e *env, c *client, k ops.Partition, offset int64) bool {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	return browse.EmptyAt(ctx, c.service(), k, offset)
}

// mayEndInAGap reports whether the brokers are not Sluice. Older versions of Kafka compact a log's last batch away, and
// their fetches then stay empty below the end.
func mayEndInAGap(e *env, c *client) bool {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.Client)
	return err == nil && resp.ErrorCode == 0 &&
		!slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == ask.Key })
}

// assignment is the partitions of a group member. Lost partitions count until the member has rejoined.
type assignment struct {
	mu         sync.Mutex
	partitions map[ops.Partition]bool
	lost       bool
}

func (a *assignment) hooks() []kgo.Opt {
	return []kgo.Opt{
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) { a.set(added, true) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, c *kgo.Client, revoked map[string][]int32) {
			_ = c.CommitMarkedOffsets(c.Context()) // as the client's default does; after a failure the next owner repeats records
			a.set(revoked, false)
		}),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.lost = true
		}),
	}
}

func (a *assignment) set(topics map[string][]int32, assigned bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.partitions == nil || a.lost && assigned {
		a.partitions, a.lost = make(map[ops.Partition]bool), false
	}
	for topic, numbers := range topics {
		for _, n := range numbers {
			a.partitions[ops.Partition{Topic: topic, Number: n}] = assigned
		}
	}
}

func (a *assignment) has(p ops.Partition) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.partitions[p]
}

// leavesToOthers reports whether the member has joined and has none of the partitions. It then fetches none of them.
func (a *assignment) leavesToOthers(open offsets.Spans) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p := range open {
		if a.partitions[p] {
			return false
		}
	}
	return a.partitions != nil
}
