package groups

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// settle is the time in which a member joins, finds a new topic and receives its records.
const settle = 12 * time.Second

var settings = []string{"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"}

// reader is the only member of the group "g". It starts at the end, and commits only on request.
type reader struct {
	*site.Site
	protocol []kgo.Opt
	client   *kgo.Client // nil while it is stopped
}

// eachProtocol plays a case with both group protocols, each on a cluster of its own with the topic "t" of two partitions.
func eachProtocol(t *testing.T, brokers int, play func(*reader), overrides ...string) {
	for name, protocol := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := &reader{Site: site.Start(t, brokers, slices.Concat(settings, overrides)...), protocol: protocol}
				r.Sluice("topic create t -p 2")
				play(r)
			})
		})
	}
}

func (r *reader) join(opts ...kgo.Opt) {
	r.client = r.Connect(slices.Concat(r.protocol, []kgo.Opt{
		kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit(),
		kgo.MetadataMaxAge(5 * time.Second), kgo.MetadataMinAge(time.Second),
	}, opts)...)
	time.Sleep(settle)
}

// joinPattern subscribes to the topics whose names begin with t.
func (r *reader) joinPattern() { r.join(kgo.ConsumeRegex(), kgo.ConsumeTopics("^t.*")) }

func (r *reader) leave() {
	r.client.Close()
	r.client = nil
}

func (r *reader) commit() {
	r.T.Helper()
	r.Must(r.client.CommitUncommittedOffsets(r.T.Context()))
}

// poll returns the sorted values that arrive until settle has passed, or until the first error.
func (r *reader) poll() (values []string, err error) {
	ctx, cancel := context.WithTimeout(r.T.Context(), settle)
	defer cancel()
	for err == nil && ctx.Err() == nil {
		fetches := r.client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
		if ctx.Err() == nil {
			err = fetches.Err()
		}
	}

	slices.Sort(values)
	return values, err
}

// receives requires these values and no others.
func (r *reader) receives(want ...string) {
	r.T.Helper()
	slices.Sort(want)
	if got, err := r.poll(); err != nil || !slices.Equal(got, want) {
		r.T.Fatalf("the group has received %q, want %q; error: %v", got, want, err)
	}
}

// commitFirstPartition gives a running group a commit in partition 0, and none in partition 1.
func (r *reader) commitFirstPartition() {
	r.T.Helper()
	r.Sluice("produce t -p 0", "first")
	r.receives("first")
	r.commit()
}
