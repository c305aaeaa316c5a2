package views

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Groups that start at the end read the partitions that are added to a topic, and so to its view, from their start.
// One partition is added while they run, and one while they are stopped, before all brokers are killed.
func TestGroupsReadAddedPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
		s.Sluice("topic create orders -p 1")
		s.Sluice("topic create orders.eu -c view.source=orders -c view.filter=key='eu'")
		s.Sluice("produce orders -k eu", "old")

		join := func(prefix string) (members []*kgo.Client) {
			for _, topic := range []string{source, view} {
				for protocol, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
					members = append(members, s.Connect(append(opts, kgo.ConsumerGroup(prefix+protocol+topic), kgo.ConsumeTopics(topic),
						kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMaxAge(10*time.Second))...))
				}
			}
			time.Sleep(10 * time.Second)
			return members
		}
		grow := func(partition int, value string) {
			s.Sluice("topic add-partitions orders --add 1")
			s.Sluice(fmt.Sprint("produce orders -k eu -p ", partition), value)
		}

		members := join("")
		grow(1, "running")
		finish(s, members, "running")

		grow(2, "stopped")
		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		s.Healthy()
		s.Expect(0, `orders +2 +0 +1 +1\b`, "group describe classicorders")
		finish(s, join(""), "stopped")

		members = join("later")
		s.Sluice("produce orders -k eu -p 2", "new")
		finish(s, members, "new")
	})
}

// finish requires that each member receives one value and nothing else. It then commits and leaves.
func finish(s *site.Site, members []*kgo.Client, want string) {
	s.T.Helper()
	for _, member := range members {
		ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
		var got []string
		for len(got) == 0 && ctx.Err() == nil {
			member.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		if !slices.Equal(got, []string{want}) {
			s.T.Fatalf("group %v has received %q, want %q", member.OptValue(kgo.ConsumerGroup), got, want)
		}

		s.Must(member.CommitUncommittedOffsets(ctx))
		cancel()
		member.Close()
	}
}
