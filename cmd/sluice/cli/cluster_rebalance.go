package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

func (e *env) clusterRebalanceCommand() *cobra.Command {
	var o moveFlags
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Balance replicas, disk usage, leaders and traffic across brokers",
		Long: `Sluice rebalances automatically unless sluice.balancer.enable is false. Use this command to see the plan, its
reasons and each broker's traffic, or to rebalance an Apache Kafka cluster. Each run starts up to 20 partition
reassignments for balance; --wait repeats until no reassignment improves the balance. Topics stay available. Unlike the
controller, this command does not wait for saturated disks.`,
		Example: `  sluice cluster rebalance --dry-run
  sluice cluster rebalance --wait
  sluice cluster rebalance --dry-run -o json | jq '.moves[].why'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.moving(cmd, &o, func(ctx context.Context, c *client) error { return e.rebalance(ctx, c, &o) })
		},
	}
	o.bind(cmd, "rebalancing is complete")
	return cmd
}

// rebalance carries out plans: one, or with o.wait as many as it takes.
func (e *env) rebalance(ctx context.Context, c *client, o *moveFlags) error {
	for idle := 0; ; idle++ {
		v, err := viewCluster(ctx, c)
		if err != nil {
			return err
		}
		p := v.plan(c.sizes(ctx), reassign.ReadRates(ctx, v.View))
		if o.dryRun {
			if o.form == "" {
				o.form = formTable
			}
			return show(e, o.form, planListing, []planPage{p})
		}
		if err := e.follow(ctx, c, p); err != nil {
			return err
		}
		if err := show(e, o.form, planListing, []planPage{p}); err != nil {
			return err
		}
		if len(p.Moves) > 0 {
			idle = 0
		}
		left := len(p.Moves) + len(p.Leaders) + len(v.Where((*cluster.Partition).Moving))
		if !o.wait || left == 0 || idle == leaderTries {
			for _, h := range p.Held {
				e.say("%s", h)
			}
			for _, note := range p.Notes {
				e.say("note: %s", note)
			}
			return nil
		}
		o.waiting = true
		if err := e.settle(ctx, c, p.Moves); err != nil {
			return err
		}
	}
}

// settle waits until the moves are made, and no others are under way. With brokers, only the partitions that have a replica
// on one of them count. That somebody else has changed a move is seen in the next plan.
func (e *env) settle(ctx context.Context, c *client, moves []moveRow, brokers ...int32) error {
	moves = slices.DeleteFunc(slices.Clone(moves), func(m moveRow) bool { return m.Degraded })
	if err := e.arrived(ctx, c, moves); err != nil && codeOf(err) != exitConflict {
		return err
	}
	reporter := moveReporter{e: e, c: c}
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		if !reporter.pause(ctx, wait) {
			return ctx.Err()
		}
		// kadm sends no request for an empty set of topics.
		under, err := ops.Get(ctx, c.service(), func(c *ops.Client) (int, error) {
			resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c.Client)
			if err != nil {
				return 0, err
			}
			return countReassignments(resp, brokers), kerr.ErrorForCode(resp.ErrorCode)
		})
		if err != nil {
			return kafkaf("list partition reassignments", err, "")
		}
		if under == 0 {
			return nil
		}
	}
}

func countReassignments(resp *kmsg.ListPartitionReassignmentsResponse, brokers []int32) (n int) {
	concerned := func(id int32) bool { return len(brokers) == 0 || slices.Contains(brokers, id) }
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, concerned) {
				n++
			}
		}
	}
	return n
}

// leaderTries is how often leaders are asked to give way when nothing else is left to do.
const leaderTries = 10

// follow makes the moves of a plan, and has preferred leaders lead.
func (e *env) follow(ctx context.Context, c *client, p planPage) error {
	// What a broker told may be old, with replicas in it that are gone: they must not come back.
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.AllowReplicationFactorChange = false
	moves := slices.Clone(p.Moves)
	err := reassign.Send(ctx, c.service(), req, p.Moves, func(id cluster.Name, err error, said string) error {
		if errors.Is(err, kerr.InvalidUpdateVersion) { // the balancer, most likely: the next plan goes on from there
			e.say("%s: %s", id, said)
			moves = slices.DeleteFunc(moves, func(m moveRow) bool { return m.Name() == id })
			return nil
		}
		return kafkaf("reassign "+id.String(), err, said)
	})
	if err != nil {
		return err
	}
	e.sayMoves(moves)
	var elect []tp
	for _, m := range moves {
		if len(m.Added()) == 0 && !m.Degraded { // only the order is new
			elect = append(elect, tp{m.Topic, m.Partition})
		}
	}
	for _, l := range p.Leaders {
		e.say("electing the preferred leader for %s: %d -> %d", l.id(), l.From, l.To)
		elect = append(elect, l.id())
	}
	if len(elect) == 0 {
		return nil
	}
	return c.elect(ctx, elect...)
}
