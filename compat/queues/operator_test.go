package queues

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
)

const operatorPatience = 90 * time.Second

// operator runs the sluice command against a cluster. Arguments are separated by spaces.
type operator struct {
	*testing.T
	brokers []*cluster.Broker
}

// newOperator starts brokers and does not wait for their internal topics, so the first commands must retry.
func newOperator(t *testing.T, brokers int, overrides ...string) operator {
	options := cluster.Options{ReadyWithin: operatorPatience, Overrides: append([]string{
		fmt.Sprint("default.replication.factor=", brokers), "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=100",
		"group.share.assignment.interval.ms=0", "group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200",
	}, overrides...)}
	if brokers == 1 {
		return operator{t, []*cluster.Broker{cluster.Start(t, options)}}
	}
	return operator{t, cluster.StartSeveral(t, brokers, options)}
}

// step runs a subtest on the same cluster.
func (o operator) step(name string, test func(operator)) {
	o.Run(name, func(t *testing.T) { test(operator{t, o.brokers}) })
}

func (o operator) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o operator) seeds() (seeds []string) {
	for _, b := range o.brokers {
		if b.Running() {
			seeds = append(seeds, b.Address())
		}
	}
	return seeds
}

func (o operator) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(o.seeds()...), kgo.MetadataMinAge(50*time.Millisecond))...)
	o.must(err)
	o.Cleanup(cl.Close)
	return cl
}

func (o operator) command(args string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(o.Context(), operatorPatience)
	o.Cleanup(cancel)
	return exec.CommandContext(ctx, cluster.Binary(o.T),
		append(strings.Fields(args), "--timeout=60s", "-b", strings.Join(o.seeds(), ","))...)
}

// ok runs a command that must succeed, with lines as its input, and returns its output.
func (o operator) ok(args string, lines ...string) string {
	o.Helper()
	command := o.command(args)
	var stderr strings.Builder
	command.Stdin, command.Stderr = strings.NewReader(strings.Join(lines, "\n")+"\n"), &stderr
	out, err := command.Output()
	if err != nil {
		o.Fatalf("sluice %s: %v\n%.2000s%s", args, err, out, &stderr)
	}
	return string(out)
}

// prints checks the words that a command prints, in any order.
func (o operator) prints(args string, want ...string) {
	o.Helper()
	got := strings.Fields(o.ok(args))
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		o.Fatalf("sluice %s printed %d words %.500s, want %d words %.500s", args, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func (o operator) fails(args string, status int, text string) {
	o.Helper()
	command := o.command(args)
	command.Stdin = strings.NewReader("input\n")
	out, err := command.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != status || !strings.Contains(string(out), text) {
		o.Fatalf("sluice %s: %v\n%s\nwant status %d and %q", args, err, out, status, text)
	}
}

func outputOf[T any](o operator, args string) (result T) {
	o.Helper()
	o.must(json.Unmarshal([]byte(o.ok(args+" -o json")), &result))
	return result
}

func (o operator) await(what string, condition func() bool) {
	o.Helper()
	for deadline := time.Now().Add(operatorPatience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			o.Fatalf("timed out waiting for %s", what)
		}
	}
}

// awaitStart waits until partition 0 starts at an offset, and fails if it starts later.
func (o operator) awaitStart(topic string, want int64) {
	o.Helper()
	adm := kadm.NewClient(o.client())
	o.await(fmt.Sprintf("%s to start at %d", topic, want), func() bool {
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
	topics, err := kadm.NewClient(o.client()).ListTopics(o.Context(), topic)
	o.must(err)
	leader := o.brokers[topics[topic].Partitions[0].Leader-1]
	leader.Kill()
	return leader
}

func jobNames(from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprint("job", i))
	}
	return names
}
