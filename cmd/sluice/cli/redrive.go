package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/redrive"
)

func (e *env) redriveCommand() *cobra.Command {
	var o redrive.Options
	var skip bool
	cmd := &cobra.Command{
		Use:   "redrive DEAD-LETTER-TOPIC",
		Short: "Send the records of a dead-letter topic back to their topics",
		Long: `Appends each record to its original partition, where every group receives it again. A dead letter without a copy
is restored from the original topic. Progress is committed with the records, so it is safe to interrupt and repeat.`,
		Example: `  sluice redrive dlq.jobs --dry-run
  sluice redrive dlq.jobs
  sluice redrive dlq.jobs -n 10 --to jobs.retry`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			o.Topic, o.Group, o.Timeout = args[0], cmp.Or(o.Group, "sluice-redrive-"+args[0]), e.timeout
			if o.Limit < 0 {
				return usagef("invalid -n %d: must not be negative", o.Limit)
			}
			if o.To != "" && o.To == o.Topic {
				return usagef("--to must differ from the dead-letter topic")
			}
			if skip {
				o.OnSkip = func(err error) { e.say("skipping %v", err) }
			}
			return e.redrive(o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.To, "to", "", "send the records to this topic instead")
	f.Int64VarP(&o.Limit, "num", "n", 0, "stop after this many records")
	f.StringVar(&o.Group, "progress-group", "", "group that stores the progress (default sluice-redrive-TOPIC)")
	f.BoolVar(&skip, "skip-missing", false, "skip dead letters whose record cannot be restored")
	f.BoolVar(&o.DryRun, "dry-run", false, "count the records without changing anything")
	_ = cmd.RegisterFlagCompletionFunc("to", e.completeTopics)
	return cmd
}

func (e *env) redrive(o redrive.Options) error {
	if err := e.admin(func(ctx context.Context, c *client) error { return checkRedrive(ctx, c, o) }); err != nil {
		return err
	}
	c, err := e.connect(e.ctx, redrive.ClientOptions(o.Group)...)
	if err != nil {
		return err
	}
	defer c.Close()
	result, err := redrive.Run(e.ctx, c.retrying(), o)
	for _, topic := range slices.Sorted(maps.Keys(result.Records)) {
		if records := count(result.Records[topic], "record"); o.DryRun {
			writeTo(e.stdout, "would send %s to %s\n", records, topic)
		} else {
			e.say("sent %s to %s", records, topic)
		}
	}
	if result.Repeated > 0 {
		e.say("ignored %s", count(result.Repeated, "duplicate dead letter"))
	}
	switch {
	case errors.Is(err, redrive.ErrUnrecoverable):
		return failf(exitNotFound, "%w; to continue without it, add --skip-missing", err)
	case err != nil:
		return fmt.Errorf("redrive stopped, and can be repeated: %w", c.explain(err))
	case len(result.Records) == 0 && result.Skipped == 0:
		e.say("%s has no new dead letters", o.Topic)
	}
	return nil
}

func checkRedrive(ctx context.Context, c *client, o redrive.Options) error {
	if _, err := topicDetails(ctx, c, slices.Compact([]string{o.Topic, cmp.Or(o.To, o.Topic)})); err != nil {
		return err
	}
	g, err := groupOfType(ctx, c, o.Group, false)
	if err != nil {
		return err
	}
	if g.Type == groupadmin.Share {
		return failf(exitConflict, "share group %q cannot store the progress; choose another --progress-group", o.Group)
	}
	return requireEmpty(g, "store the progress in")
}
