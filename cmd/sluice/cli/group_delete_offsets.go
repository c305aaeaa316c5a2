package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
)

func (e *env) groupDeleteOffsetsCommand() *cobra.Command {
	var yes, dryRun bool
	var topics []string
	cmd := &cobra.Command{
		Use:   "delete-offsets GROUP --topic TOPIC",
		Short: "Delete a group's committed offsets for the given topics",
		Example: `  sluice group delete-offsets billing --topic orders
  sluice group delete-offsets billing --topic orders:0,1 --yes
  sluice group delete-offsets billing --topic orders --dry-run`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(topics) == 0 {
				return usagef("--topic is required; to delete the group and all its offsets, run: sluice group delete %s", shellArg(args[0]))
			}
			selected, err := groups.ParseSelection(topics)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				plan, err := groups.PlanDeleteOffsets(ctx, c.service(), args[0], selected)
				if err != nil {
					return err
				}
				what := fmt.Sprintf("%s of group %s on %s", count(int64(plan.Offsets), "offset"), quoteText(plan.Name),
					count(int64(plan.Topics), "topic"))
				if ok, err := e.confirm("delete", []string{what}, yes, dryRun); !ok {
					return err
				}
				if err := e.timed(func(ctx context.Context) error { return plan.Apply(ctx, c.service()) }); err != nil {
					return err
				}
				e.say("deleted offsets of group %s", plan.Name)
				return nil
			})
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&topics, "topic", "t", nil, "topic, or topic:0,1 for specific partitions; may be repeated")
	f.BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	_ = cmd.RegisterFlagCompletionFunc("topic", e.completeTopics)
	return cmd
}
