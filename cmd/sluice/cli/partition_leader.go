package cli

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

func (e *env) partitionLeaderCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "leader TOPIC/PARTITION [BROKER]",
		Short: "Show a partition's leader, or transfer leadership to another broker",
		Long: `BROKER must be an in-sync replica (ISR) of the partition. It becomes the preferred leader, so it regains
leadership after a restart. No data is copied.`,
		Example: `  sluice partition leader orders/3
  sluice partition leader orders/3 -o name        # print only the broker id
  sluice partition leader orders/3 2`,
		Args: cobra.RangeArgs(1, 2),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return e.completePartitions(cmd, args, word)
			}
			return e.completeBrokers(cmd, args, word)
		},
		Annotations: map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			to := int32(-1)
			if len(args) > 1 {
				var err error
				if to, err = parseBroker(args[1]); err != nil {
					return err
				}
			}
			return e.admin(func(ctx context.Context, c *client) error {
				details, err := partitionDetails(ctx, c, args[:1])
				// During an election, Metadata lists no replica as in sync.
				for wait := firstLook; err == nil && details[0].Leader < 0 && wait <= lastLook && pause(ctx, wait); wait *= 2 {
					details, err = partitionDetails(ctx, c, args[:1])
				}
				if err != nil {
					return err
				}
				p := details[0]
				if to >= 0 {
					if p, err = e.lead(ctx, c, p, to); err != nil {
						return err
					}
				} else if form == "" {
					form = formTable
				}
				l := replicaListing()
				l.single, l.name = true, func(r replicaRow) string { return strconv.Itoa(int(r.Leader)) }
				return show(e, form, l, []replicaRow{replicaRowOf(p)})
			})
		},
	}
	outputFlag(cmd, &form, "")
	return cmd
}

// lead has a broker lead a partition: first it becomes the preferred leader, then that one is elected.
func (e *env) lead(ctx context.Context, c *client, p kadm.PartitionDetail, to int32) (kadm.PartitionDetail, error) {
	id := tp{p.Topic, p.Partition}
	at := slices.Index(p.Replicas, to)
	switch {
	case at < 0:
		next := append([]int32{to}, p.Replicas[min(1, len(p.Replicas)):]...)
		return p, failf(exitConflict, "broker %d has no replica of %s (replicas: %s); "+
			"to reassign the partition first, run: sluice partition move --to %s --wait %s",
			to, id, ids(p.Replicas), ids(next), shellArg(id.String()))
	case !slices.Contains(p.ISR, to):
		return p, failf(exitConflict, "the replica of %s on broker %d is not in sync; "+
			"run \"sluice cluster wait --healthy\" and retry", id, to)
	case at > 0:
		next := append([]int32{to}, slices.Delete(slices.Clone(p.Replicas), at, at+1)...)
		m := []moveRow{{Topic: p.Topic, Partition: p.Partition, From: p.Replicas, To: next}}
		if err := reassign.Start(ctx, c.service(), m); err != nil {
			return p, err
		}
		if err := e.arrived(ctx, c, m); err != nil {
			return p, err
		}
	}
	if err := c.elect(ctx, id); err != nil {
		return p, err
	}
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		all := true // know it
		err := c.each(ctx, func(b *kgo.Broker) error {
			now, err := partitionsAt(ctx, b, []string{p.Topic})
			if err == nil {
				q := now[id]
				p.Leader, p.Replicas, p.ISR, p.OfflineReplicas = q.Leader, q.Replicas, q.ISR, q.OfflineReplicas
				all = all && p.Leader == to
			}
			return err
		})
		if err != nil {
			return p, err
		}
		if all {
			e.say("broker %d leads %s", to, id)
			if at > 0 {
				e.noteBalancer(ctx, c, p)
			}
			return p, nil
		}
		if !pause(ctx, wait) {
			return p, failf(exitUnreachable, "timed out waiting for broker %d to become the leader of %s; "+
				"current leader: %s", to, id,
				known(int64(p.Leader)))
		}
	}
}

// electAttempts is low because a failed transfer can block a partition's writes for a second.
const electAttempts = 3

// elect elects preferred leaders. It retries, because a broker rejects an election while leadership is changing.
func (c *client) elect(ctx context.Context, partitions ...tp) error {
	err := c.electOnce(ctx, partitions)
	for attempt := 1; attempt < electAttempts && retry.Retriable(err) && pause(ctx, lastLook); attempt++ {
		next := c.electOnce(ctx, partitions)
		if errors.Is(next, context.DeadlineExceeded) {
			break // the previous error explains more
		}
		err = next
	}
	return err
}

// electOnce sends one election. A preferred replica that already leads is no error.
func (c *client) electOnce(ctx context.Context, partitions []tp) error {
	set := make(kadm.TopicsSet)
	for _, p := range partitions {
		set.Add(p.topic, p.partition)
	}
	res, err := retry.Value(ctx, func() (kadm.ElectLeadersResults, error) {
		return c.adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, set)
	})
	if err != nil {
		return kafkaf("elect leaders", err, "")
	}
	var errs []error
	for _, ps := range res {
		for _, r := range ps {
			if r.Err != nil && !errors.Is(r.Err, kerr.ElectionNotNeeded) {
				errs = append(errs, kafkaf("elect a leader of "+tp{r.Topic, r.Partition}.String(), r.Err, r.ErrMessage))
			}
		}
	}
	return errors.Join(errs...)
}
