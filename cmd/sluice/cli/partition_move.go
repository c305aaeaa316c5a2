package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

func (e *env) partitionMoveCommand() *cobra.Command {
	var o moveFlags
	var to []int32
	var cancel bool
	cmd := &cobra.Command{
		Use:   "move TOPIC/PARTITION... --to BROKER,...",
		Short: "Reassign partitions to the given brokers; the first is the preferred leader",
		Long: `Partitions stay available. Old replicas are removed once the new ones are in sync, and the reassignment continues
after the command exits. Listing more or fewer brokers changes the replication factor.`,
		Example: `  sluice partition move orders/3 --to 1,2,4
  sluice partition move orders/3 orders/4 --to 4,2,1 --wait
  sluice partition move orders/3 --cancel         # restore the original replicas`,
		Args:              e.minArgs(1, "a partition, such as orders/3"),
		ValidArgsFunction: e.completePartitions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if cancel == (len(to) > 0) {
				return usagef("specify exactly one of --to BROKER,... and --cancel")
			}
			return e.moving(cmd, &o, func(ctx context.Context, c *client) error {
				details, err := partitionDetails(ctx, c, args)
				if err != nil {
					return err
				}
				if cancel && o.dryRun {
					for _, p := range details {
						e.say("would cancel any reassignment of %s", tp{topic: p.Topic, partition: p.Partition})
					}
					return nil
				}
				if cancel {
					return e.cancelMoves(ctx, c, details)
				}
				var moves []moveRow
				sizes := c.sizes(ctx)
				for _, p := range details {
					moves = append(moves, moveRow{Topic: p.Topic, Partition: p.Partition, From: some(p.Replicas), To: to}.Weighed(sizes))
				}
				if o.dryRun {
					if err := checkTargets(ctx, c, moves); err != nil {
						return err
					}
				}
				if err := e.carryOut(ctx, c, &o, moves); err != nil || o.dryRun {
					return err
				}

				e.noteBalancer(ctx, c, details[0])
				return nil
			})
		},
	}
	cmd.Flags().Int32SliceVar(&to, "to", nil, "broker ids of the new replicas")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel reassignments in progress")
	_ = cmd.RegisterFlagCompletionFunc("to", e.completeBrokers)
	o.bind(cmd, "the replicas are in sync")
	return cmd
}

// checkTargets adds the controller's check of the brokers to a dry run. Apache Kafka does not list a broker that is down.
func checkTargets(ctx context.Context, c *client, moves []moveRow) error {
	var errs []error
	if v, err := viewCluster(ctx, c); err == nil && v.Sluice {
		for _, m := range moves {
			if err := reassign.CheckTarget(v.View, m); err != nil {
				errs = append(errs, failf(exitFailed, "the reassignment of %s would be rejected: %v", m.Name(), err))
			}
		}
	}
	return errors.Join(errs...)
}

// cancelMoves takes moves back. That there is none is no error: it may just have ended.
func (e *env) cancelMoves(ctx context.Context, c *client, partitions []kadm.PartitionDetail) error {
	var req kadm.AlterPartitionAssignmentsReq
	for _, p := range partitions {
		req.CancelAssign(p.Topic, p.Partition)
	}
	res, err := retry.Value(ctx, func() (kadm.AlterPartitionAssignmentsResponses, error) {
		return c.adm.AlterPartitionAssignments(ctx, req)
	})
	if err != nil {
		return kafkaf("cancel reassignments", err, "")
	}
	var errs []error
	for _, r := range res.Sorted() {
		switch id := (tp{r.Topic, r.Partition}); {
		case r.Err == nil:
			e.say("canceled the reassignment of %s", id)
		case errors.Is(r.Err, kerr.NoReassignmentInProgress):
			e.say("%s has no reassignment in progress", id)
		default:
			errs = append(errs, kafkaf("cancel the reassignment of "+id.String(), r.Err, r.ErrMessage))
		}
	}
	return errors.Join(errs...)
}

// sizes asks how much data partitions have; those of which no broker tells are missing.
func (c *client) sizes(ctx context.Context) reassign.Sizes { return logdirs.Sizes(ctx, c.service()) }
