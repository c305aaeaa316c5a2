package cli

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/redrive"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/queues"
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
			o.Topic, o.Timeout = args[0], e.timeout
			if o.Limit < 0 {
				return usagef("invalid -n %d: must not be negative", o.Limit)
			}
			if o.To != "" && o.To == o.Topic {
				return usagef("--to must differ from the dead-letter topic")
			}
			return e.adminFor(0, func(ctx context.Context, c *client) error { return e.redrive(ctx, c, o, skip) })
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

func (e *env) redrive(ctx context.Context, c *client, o redrive.Options, skip bool) error {
	line := e.startProgress("redriving", "record", false)
	o.OnBatch = func(records int) { line.done.Add(int64(records)) }
	if skip {
		o.OnSkip = func(err error) { line.say("skipping %v", err) }
	}
	result, err := queues.Redrive(ctx, c.service(), o)
	line.stop()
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
		return err
	case len(result.Records) == 0 && result.Skipped == 0:
		e.say("%s has no new dead letters", o.Topic)
	}
	return nil
}
