package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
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
			if since != "start" {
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
	plan, err := queues.PlanReplay(ctx, c.service(), name, since)
	if err == nil && !dryRun {
		err = groups.RequireEmpty(c.service(), plan.Group, "replay")
	}
	if err != nil {
		return err
	} else if len(plan.Moves) == 0 {
		return failf(exitNotFound, "queue %s has kept no job since then; its topic's retention.acked.delay.ms sets how long jobs are kept", name)
	}
	if len(plan.Trimmed) > 0 {
		e.warn("the replay may miss jobs: the oldest kept job of %s is newer than --since, and those before it are deleted "+
			"(after retention.acked.delay.ms, or earlier by a low disk, a limit or a trim)", wording.SomeOf(plan.Trimmed))
	}
	earlier := "up to " + count(plan.Earlier, "finished job") + " from before --since, because the replay begins at an older unfinished job"
	if plan.Earlier > 0 && dryRun {
		e.warn("the replay would repeat %s", earlier)
	} else if plan.Earlier > 0 {
		if ok, err := e.confirm("repeat", []string{earlier}, yes, false); !ok {
			return err
		}
	}
	if !dryRun {
		if err := e.timed(func(ctx context.Context) error { return plan.Apply(ctx, c.service()) }); err != nil {
			return err
		}
	}
	var jobs int64 // An upper bound: transaction markers and aborted records take offsets too.
	for _, m := range plan.Moves {
		jobs += m.End - m.To
	}
	if dryRun {
		e.say("queue %s would replay up to %s", name, count(jobs, "job"))
	} else {
		e.say("queue %s will replay up to %s; start its workers", name, count(jobs, "job"))
	}
	return show(e, form, seekListing(), plan.Moves)
}
