package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/config"
)

// moveRow is one partition's new replicas.
type moveRow = reassign.Move

// moveListing shows moves; their reasons only when there are some.
func moveListing(moves []moveRow) listing[moveRow] {
	l := listing[moveRow]{
		name: func(m moveRow) string { return m.Name().String() },
		columns: []column[moveRow]{
			{head: "PARTITION", cell: func(m moveRow) string { return m.Name().String() }},
			{head: "FROM", cell: func(m moveRow) string { return orDash(ids(m.From)) }},
			{head: "TO", cell: func(m moveRow) string { return ids(m.To) }},
			{head: "COPIES", cell: func(m moveRow) string {
				if m.CopyBytes < 0 {
					return "-"
				}
				return bytesText(m.CopyBytes)
			}},
		},
	}
	if slices.ContainsFunc(moves, func(m moveRow) bool { return m.Why != "" }) {
		l.columns = append(l.columns, column[moveRow]{head: "WHY", cell: func(m moveRow) string { return m.Why }})
	}
	return l
}

// moveFlags are the flags of the verbs that move replicas.
type moveFlags struct {
	form         string
	dryRun, wait bool
	// waiting is true once the command has made its changes. An earlier timeout is a failure to make them.
	waiting bool
	// awaited are the moves that the command waits for; nil if it waits for all.
	awaited []moveRow
}

func (o *moveFlags) bind(cmd *cobra.Command, until string) {
	outputFlag(cmd, &o.form, "")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "show the reassignments without starting them")
	cmd.Flags().BoolVar(&o.wait, "wait", false, "wait until "+until+"; no time limit unless --timeout is set")
}

// moving is admin for verbs that may wait for as long as data is copied.
func (e *env) moving(cmd *cobra.Command, o *moveFlags, fn func(ctx context.Context, c *client) error) error {
	bound := e.timeout
	if o.wait && !cmd.Flags().Changed("timeout") {
		bound = 0
	}

	var running []cluster.MoveProgress
	err := e.adminFor(bound, func(ctx context.Context, c *client) error {
		err := fn(ctx, c)
		if err != nil && o.waiting && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			running = c.runningMoves(e.ctx, o.awaited)
		}
		return err
	})
	if len(running) > 0 && codeOf(err) == exitUnreachable {
		return e.waitTimedOut(running)
	}
	return err
}

// carryOut shows moves or makes them. If asked to, it waits for them, and for the running reassignments of whole topics.
func (e *env) carryOut(ctx context.Context, c *client, o *moveFlags, moves []moveRow, topics ...string) error {
	requested := slices.Clone(moves)
	if len(moves) > 0 {
		running := c.runningMoves(ctx, moves)
		e.sayProgress(running)
		for i, m := range moves {
			moves[i] = m.Continuing(running)
		}
	}
	moves = slices.DeleteFunc(moves, func(m moveRow) bool {
		there := slices.Equal(m.From, m.To)
		if there {
			e.say("%s is already assigned to %s", m.Name(), ids(m.To))
		}
		return there
	})
	if o.dryRun {
		if err := reassign.CheckLimits(ctx, c.service(), moves); err != nil {
			return err
		}
		e.warnOfRejections(ctx, c, moves)
		if o.form == "" {
			o.form = formTable
		}
		return show(e, o.form, moveListing(moves), moves)
	}
	if err := reassign.Start(ctx, c.service(), moves); err != nil {
		return err
	}
	e.sayMoves(moves)
	o.waiting = o.wait
	o.awaited = moves
	if err := show(e, o.form, moveListing(moves), moves); err != nil || !o.wait {
		return err
	}

	earlier, err := c.earlierMoves(ctx, requested, topics)
	if err != nil {
		return err
	}
	o.awaited = slices.Concat(moves, earlier)
	if err := e.arrived(ctx, c, o.awaited); err != nil || len(o.awaited) == 0 {
		return err
	}
	e.say("done")
	return nil
}

// earlierMoves returns the running reassignments that a command needs but has not started: those of the requested moves
// that change nothing, and those of the topics' other partitions.
func (c *client) earlierMoves(ctx context.Context, requested []moveRow, topics []string) (earlier []moveRow, _ error) {
	running := make(cluster.Reassignments)
	if err := c.each(ctx, func(b *kgo.Broker) error { return running.Load(ctx, b) }); err != nil {
		return nil, err
	}

	for _, m := range requested {
		if _, ok := running[m.Name()]; ok && slices.Equal(m.From, m.To) {
			earlier = append(earlier, m)
		}
		delete(running, m.Name())
	}
	for name, p := range running {
		if slices.Contains(topics, name.Topic) {
			target := slices.DeleteFunc(p.Replicas, func(id int32) bool { return slices.Contains(p.RemovingReplicas, id) })
			earlier = append(earlier, moveRow{Topic: name.Topic, Partition: name.Number, To: target})
		}
	}
	return earlier, nil
}

// sayMoves names the first moves, and how many more there are.
func (e *env) sayMoves(moves []moveRow) {
	const few = 20
	for _, m := range moves[:min(few, len(moves))] {
		e.say("reassigning %s", m)
	}
	if more := len(moves) - few; more > 0 {
		e.say("and %s more", count(int64(more), "partition"))
	}
}

// The waits between two looks at what moves: the first is short, since little data is there at once.
const (
	firstLook = 50 * time.Millisecond
	lastLook  = time.Second
)

// otherwise is how long a partition may neither move nor be where it was sent, until somebody else must have
// changed it.
// Brokers learn of a change within a few round trips, so it need not follow the distance.
const otherwise = 10 * time.Second

// arrived waits until partitions are where they were sent and in sync, and all brokers know it: the next command
// may ask another one.
func (e *env) arrived(ctx context.Context, c *client, moves []moveRow) error {
	said, still := len(moves), time.Duration(0)
	reporter := moveReporter{e: e, c: c, awaited: moves}
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		left, elsewhere, err := c.underway(ctx, moves)
		switch {
		case err != nil:
			return err
		case left > 0:
			still = 0
		case elsewhere == "":
			return nil
		case still > otherwise:
			return failf(exitConflict, "%s: another client or the balancer changed the assignment", elsewhere)
		}
		if left < said && wait == lastLook {
			e.say("%s still being reassigned", count(int64(left), "partition"))
			said = left
		}
		if !reporter.pause(ctx, wait) {
			return ctx.Err()
		}
		still += wait
	}
}

// underway counts the moves that some broker sees under way, and names a partition that does not move and is not
// where it was sent.
func (c *client) underway(ctx context.Context, moves []moveRow) (left int, elsewhere string, err error) {
	var topics []string
	for _, m := range moves {
		if !slices.Contains(topics, m.Topic) {
			topics = append(topics, m.Topic)
		}
	}

	ranked := make(map[string]bool)
	inPlace := func(m moveRow, replicas []int32) bool {
		if !m.IsReordered(replicas) {
			return slices.Equal(replicas, m.To)
		}
		if _, known := ranked[m.Topic]; !known {
			ranked[m.Topic] = c.hasLeaderRacks(ctx, m.Topic)
		}
		return ranked[m.Topic]
	}

	err = c.each(ctx, func(b *kgo.Broker) error {
		under := make(cluster.Reassignments)
		if err := under.Load(ctx, b); err != nil {
			return err
		}
		now, err := partitionsAt(ctx, b, topics)
		if err != nil {
			return err
		}
		n := 0
		for _, m := range moves {
			p := now[tp{m.Topic, m.Partition}]
			if _, ok := under[m.Name()]; ok {
				n++
			} else if !inPlace(m, p.Replicas) {
				elsewhere = fmt.Sprintf("%s is on broker %s, not on %s", m.Name(), orDash(ids(p.Replicas)), ids(m.To))
			} else if len(p.ISR) < len(m.To) {
				n++
			}
		}
		left = max(left, n)
		return nil
	})
	return left, elsewhere, err
}

// hasLeaderRacks reports whether the balancer is known to order any topic's replicas, which it does soon after a copy ends.
func (c *client) hasLeaderRacks(ctx context.Context, topics ...string) bool {
	all, err := c.adm.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return false
	}

	listsRacks := func(s kadm.Config) bool { return s.Key == config.LeaderRacksKey && s.MaybeValue() != "" }
	return slices.ContainsFunc(all, func(t kadm.ResourceConfig) bool { return slices.ContainsFunc(t.Configs, listsRacks) })
}

// brokers are all that are up, or were when the client looked last; at least one.
func (c *client) brokers(ctx context.Context) ([]*kgo.Broker, error) {
	if all := c.DiscoveredBrokers(); len(all) > 0 {
		return all, nil
	}
	if _, err := c.adm.BrokerMetadata(ctx); err != nil {
		return nil, err
	}
	return append(c.DiscoveredBrokers(), c.SeedBrokers()[0]), nil
}

// each calls ask for every broker. While no broker responds, it retries for the client's timeout.
func (c *client) each(ctx context.Context, ask func(b *kgo.Broker) error) error {
	retries, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return retry.Do(retries, func() error { return c.eachOnce(ctx, ask) })
}

func (c *client) eachOnce(ctx context.Context, ask func(b *kgo.Broker) error) error {
	all, err := c.brokers(ctx)
	if err != nil {
		return err
	}
	var last error
	answered := false
	for _, b := range all {
		if err := ask(b); err != nil {
			last = err
			continue
		}
		answered = true
	}
	if answered {
		return ctx.Err()
	}
	return last
}

// partitionsAt is what one broker knows of topics' partitions.
func partitionsAt(ctx context.Context, b *kgo.Broker, topics []string) (map[tp]kmsg.MetadataResponseTopicPartition,
	error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	now := make(map[tp]kmsg.MetadataResponseTopicPartition)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			now[tp{*t.Topic, p.Partition}] = p
		}
	}
	return now, nil
}
