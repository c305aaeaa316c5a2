package queues

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// operator runs the sluice command against a cluster. Arguments are separated by spaces.
type operator struct {
	*testing.T
	*site.Site
}

// newOperator starts brokers and does not wait for their internal topics, so the first commands must retry.
func newOperator(t *testing.T, brokers int, overrides ...string) operator {
	return operator{t, site.Start(t, brokers, append([]string{
		fmt.Sprint("default.replication.factor=", brokers), "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=100",
		"group.share.assignment.interval.ms=0", "group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200",
	}, overrides...)...)}
}

// step logs a name and runs a part of a test. Its clients stay open until the test ends.
func (o operator) step(name string, test func(operator)) {
	o.Helper()
	o.Log("step:", name)
	test(o)
}

// prints checks the words that a command prints, in any order.
func (o operator) prints(args string, want ...string) {
	o.Helper()
	got := strings.Fields(o.Sluice(args))
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		o.Fatalf("sluice %s printed %d words %.500s, want %d words %.500s", args, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func (o operator) fails(args string, status int, text string) {
	o.Helper()
	o.Expect(status, regexp.QuoteMeta(text), args)
}

// awaitStart waits until partition 0 starts at an offset, and fails if it starts later.
func (o operator) awaitStart(topic string, want int64) {
	o.Helper()
	adm := kadm.NewClient(o.Connect())
	o.Poll(fmt.Sprintf("%s to start at %d", topic, want), func() bool {
		starts, _ := adm.ListStartOffsets(o.Context(), topic)
		start, listed := starts.Lookup(topic, 0)
		if start.Offset > want {
			o.Fatalf("%s starts at %d, want %d", topic, start.Offset, want)
		}
		return listed && start.Err == nil && start.Offset == want
	})
}

// killLeader kills the leader of partition 0.
func (o operator) killLeader(topic string) *cluster.Broker {
	leader := o.Leader(topic)
	leader.Kill()
	return leader
}

func jobNames(from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprint("job", i))
	}
	return names
}
