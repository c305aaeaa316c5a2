package cli

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/browse"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// ended reports whether the silent partitions have no more records in their ranges. Silence alone proves nothing: the
// broker may be downloading records, scanning a view, throttling the client or electing a leader.
func (r *reader) ended(e *env, c *client) (bool, error) {
	committed := c.CommittedOffsets() // another member may have consumed a part of the range
	for k, s := range r.open {
		if r.group != nil && !r.group.has(k) {
			continue
		}
		ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
		next, err := browse.Read(ctx, c.service(), browse.Query{
			Topic: k.Topic, Partitions: []int32{k.Number}, Uncommitted: !r.o.committed, Limit: 1, ScanFor: min(idleEnd, e.timeout/2),
			After: browse.Cursor{k.Number: max(s.From, committed[k.Topic][k.Number].Offset)},
		})
		cancel()
		switch {
		case errors.Is(err, context.DeadlineExceeded) && mayEndInAGap(e, c):
		case errors.Is(err, context.DeadlineExceeded):
			if !r.waiting {
				r.progress.say("%s/%d has returned no records for %v; still waiting for offset %d", k.Topic, k.Number, e.timeout, s.From)
			}
			r.waiting = true
			return false, nil
		case err != nil:
			return false, c.explain(err)
		case len(next.Records) > 0 && int64(next.Records[0].ID.Offset) < s.To:
			return false, nil
		case next.Unfinished && next.Next[k.Number] < s.To: // it has only passed aborted or empty batches so far
			s.From = next.Next[k.Number]
			r.open[k] = s
			return false, nil
		}
	}
	return true, nil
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
	partitions map[service.Partition]bool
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
		a.partitions, a.lost = make(map[service.Partition]bool), false
	}
	for topic, numbers := range topics {
		for _, n := range numbers {
			a.partitions[service.Partition{Topic: topic, Number: n}] = assigned
		}
	}
}

func (a *assignment) has(p service.Partition) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.partitions[p]
}
