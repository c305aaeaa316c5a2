package cli

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/controller/placement"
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
				v, err := viewCluster(ctx, c)
				if err != nil {
					return err
				}
				sizes := c.sizes(ctx)
				if n == 2 && v.Sluice {
					e.say(twoReplicas)
				}
				var moves []moveRow
				for _, t := range topics {
					add, err := e.resized(v, sizes, t, int(n))
					if err != nil {
						return err
					}
					moves = append(moves, add...)
				}
				return e.carryOut(ctx, c, &o, moves)
			})
		},
	}
	o.bind(cmd, "the replicas are in sync")
	return cmd
}

// resized gives the partitions of a topic that are to have other replicas when each is to have n.
func (e *env) resized(v *clusterView, sizes map[tp]int64, topic string, n int) ([]moveRow, error) {
	brokers := v.loads(sizes)
	if up := v.UpCount(); n > up {
		return nil, failf(exitConflict, "%s cannot have %s with only %s up: each replica needs its own broker", topic,
			count(int64(n), "replica"), count(int64(up), "broker"))
	}
	r := placement.Request{Topic: topic, Replication: n}
	partitions := v.Where(func(p *cluster.Partition) bool { return p.Topic == topic })
	for _, p := range partitions {
		r.Have = append(r.Have, nodes(p.Target()))
	}
	var moves []moveRow
	for i, p := range partitions {
		to := placement.Shrink(brokers, r.Have[i], nodes(p.InSync), r)
		to = placement.Extend(brokers, to, r)
		if slices.Equal(to, r.Have[i]) {
			continue
		}
		r.Have[i] = to
		m := moveRow{Topic: topic, Partition: p.Number, From: p.Target(), To: numbers(to), CopyBytes: -1}
		if size, ok := sizes[tp{p.Topic, p.Number}]; ok {
			m.CopyBytes = size * int64(len(m.added()))
		}
		moves = append(moves, m)
	}
	if len(moves) == 0 {
		e.say("%s already has %s", topic, count(int64(n), "replica"))
	}
	return moves, nil
}

// loads are the brokers with what each has.
func (v *clusterView) loads(sizes map[tp]int64) []placement.Broker {
	out := v.placement(sizes, nil).Brokers
	for i := range out {
		b := &out[i]
		for _, p := range v.Partitions {
			if at := slices.Index(p.Target(), int32(b.ID)); at >= 0 {
				b.Replicas++
				b.Bytes += sizes[tp{p.Topic, p.Number}]
				if at == 0 {
					b.Leaders++
				}
			}
		}
	}
	return out
}
