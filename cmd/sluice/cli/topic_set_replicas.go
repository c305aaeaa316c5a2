package cli

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

func (e *env) topicSetReplicasCommand() *cobra.Command {
	var o moveFlags
	cmd := &cobra.Command{
		Use:   "set-replicas TOPIC... N",
		Short: "Change the replication factor of topics",
		Long: `Adds or removes replicas, choosing brokers by rack and load. Other replicas are not moved. Topics stay available,
and the reassignment continues after the command exits.`,
		Example: `  sluice topic set-replicas orders 3
  sluice topic set-replicas orders payments 3 --wait
  sluice topic set-replicas orders 1 --dry-run`,
		Args:              e.minArgs(2, "a topic name and a replication factor"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			topics, last := args[:len(args)-1], args[len(args)-1]
			n, err := strconv.ParseInt(last, 10, 16)
			if err != nil || n < 1 {
				return usagef("invalid replication factor %q; example: sluice topic set-replicas %s 3", last, shellArg(topics[0]))
			}
			return e.moving(cmd, &o, func(ctx context.Context, c *client) error {
				if _, err := topicDetails(ctx, c, topics); err != nil {
					return err
				}
				moves, err := e.resize(ctx, c, topics, int(n))
				if err != nil {
					return err
				}
				return e.carryOut(ctx, c, &o, moves, topics...)
			})
		},
	}
	o.bind(cmd, "the replicas are in sync")
	return cmd
}

// resize plans the reassignments that give topics a number of replicas.
func (e *env) resize(ctx context.Context, c *client, topics []string, n int) ([]moveRow, error) {
	v, err := viewCluster(ctx, c)
	if err != nil {
		return nil, err
	}
	sizes := c.sizes(ctx)
	if n == 2 && v.Sluice {
		e.say(twoReplicas)
	}
	var moves []moveRow
	running := v.Moves(ctx, c.service())
	for _, t := range topics {
		add, err := reassign.Resize(v.View, sizes, t, n)
		if err != nil {
			return nil, err
		}
		if len(add) == 0 {
			e.say("%s already has %s", t, count(int64(n), "replica"))
			e.sayProgress(slices.DeleteFunc(slices.Clone(running), func(m cluster.MoveProgress) bool { return m.Topic != t }))
		}
		moves = append(moves, add...)
	}
	return moves, nil
}
