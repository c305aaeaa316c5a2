package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

func (e *env) groupDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	var abandoned time.Duration
	cmd := &cobra.Command{
		Use:     "delete {GROUP... | --abandoned DURATION}",
		Aliases: []string{"rm"},
		Short:   "Delete groups and their committed offsets or share state",
		Long:    `The command refuses the group of a queue that still has jobs. Use "sluice queue delete" for that.`,
		Example: `  sluice group delete billing                # prompts for confirmation
  sluice group delete billing audit --yes
  sluice group delete billing --dry-run      # preview only
  sluice group delete --abandoned 90d        # unused groups, and unused topics of other groups`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("abandoned") {
				return checkAbandoned(abandoned, args)
			}
			return e.minArgs(1, "a group id")(cmd, args)
		},
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				if abandoned > 0 {
					return e.deleteAbandoned(c, abandoned, yes, dryRun)
				}
				what, names, failed := forNames(e, args, func(ctx context.Context, some []string) ([]string, error) { return groupLosses(ctx, c, some) })
				if len(names) == 0 {
					return failed
				}
				if ok, err := e.confirm("delete group", what, yes, dryRun); !ok {
					return errors.Join(err, failed)
				}
				return errors.Join(failed, e.groupDelete(c, names))
			})
		},
	}
	cmd.Flags().DurationVar(&abandoned, "abandoned", 0, "delete the offsets that have been unused for this long, at least 7d")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

// groupLosses says of each group what goes with it.
func groupLosses(ctx context.Context, c *client, names []string) ([]string, error) {
	losses, err := groups.PlanDelete(ctx, c.service(), names)
	var out []string
	for _, l := range losses {
		out = append(out, fmt.Sprintf("%s: %s of %s", quoteText(l.Name), count(int64(l.Offsets), "offset"), count(int64(l.Topics), "topic")))
	}
	return out, err
}

// groupDelete has its own bound: the question may have taken long.
func (e *env) groupDelete(c *client, names []string) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()

	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var errs []error
	for some := range slices.Chunk(names, roundtrip.Width(ctx)) {
		outcomes, _ := roundtrip.Map(ctx, some, func(ctx context.Context, name string) (outcome, _ error) { // A failure stops no other group.
			return groups.Delete(ctx, c.service(), name), nil
		})
		for i, err := range outcomes {
			if err == nil {
				e.say("deleted group %s", some[i])
			}
		}
		errs = append(errs, outcomes...)
	}
	return errors.Join(errs...)
}
