package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
)

func (e *env) queueReplayCommand() *cobra.Command {
	var form, since string
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "replay QUEUE --since TIME",
		Short: "Run the kept jobs that were added since a time again",
		Long: `Stop the workers first, except for --dry-run. The time is compared with the timestamps of the jobs, so subtract the
time that a job may have waited. Only jobs that --keep-finished has kept can run again, and all later jobs run too.
No unfinished job is skipped: if one is older, the replay begins there, and a terminal asks before earlier jobs repeat.
Jobs that became dead letters run again, and their letters stay pending.`,
		Example: `  sluice queue replay jobs --since 2h --dry-run
  sluice queue replay jobs --since 2026-01-01T09:00:00Z
  sluice queue replay jobs --since start             # every kept job`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			from := offsets.Position{Whence: offsets.FromStart}
			if strings.TrimPrefix(strings.TrimSpace(since), "@") != "start" {
				var err error
				if from, err = offsets.ParseTime("--since", since, e.now()); err != nil {
					return fmt.Errorf("%w, or start", err)
				}
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return e.queueReplay(ctx, c, args[0], from, form, yes, dryRun)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringVar(&since, "since", "", "a duration such as 2h, a time such as 2026-01-01T09:00:00Z, or start")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the new offsets without changing them")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "also repeat jobs from before --since without asking")
	return cmd
}

func (e *env) queueReplay(ctx context.Context, c *client, name string, since offsets.Position, form string, yes, dryRun bool) error {
	plan, err := queues.PlanReplay(ctx, c.service(), name, since, dryRun)
	if err != nil {
		return err
	}
	if warning := plan.Warning(); warning != "" {
		e.warn("%s", warning)
	}

	earlier := plan.Earlier()
	if dryRun {
		if earlier != "" {
			e.warn("the replay would repeat %s", earlier)
		}
		e.say("queue %s would replay %s", name, plan.Jobs())
		return show(e, form, seekListing(), plan.Moves)
	}

	if earlier != "" {
		if ok, err := e.confirm("repeat", []string{earlier}, yes, false); !ok {
			return err
		}
	}
	if err := e.timed(func(ctx context.Context) error { return plan.Apply(ctx, c.service()) }); err != nil {
		return err
	}
	e.say("queue %s will replay %s; start its workers", name, plan.Jobs())
	return show(e, form, seekListing(), plan.Moves)
}
