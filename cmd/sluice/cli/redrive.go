package cli

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/redrive"
)

// redriveFlags is what the flags of redrive say.
type redriveFlags struct {
	redrive.Options
	choice          queues.Choice
	partition       int32
	offsets         []string
	form            string
	skip, list, yes bool
}

func (e *env) redriveCommand() *cobra.Command {
	var o redriveFlags
	cmd := &cobra.Command{
		Use:   "redrive QUEUE|DEAD-LETTER-TOPIC",
		Short: "Send the records of a dead-letter topic back to their topics",
		Long: `Appends each record to its original partition, where every group receives it again. A dead letter without a copy
is restored from the original topic. Progress is committed with the records, so it is safe to interrupt and repeat.
The name of a queue or share group stands for its dead-letter topic.

A dead letter is pending until it is redriven or discarded. --partition, --offset and --filter choose among the pending
ones, and the others stay pending. The offsets are those in the dead-letter topic, as --list shows them.

Clients can write to a dead-letter topic too. If ACLs are enforced, a dead letter that no broker of this cluster marked,
such as an older or mirrored one, is therefore redriven only if --origin names its topic.`,
		Example: `  sluice redrive jobs --list
  sluice redrive jobs
  sluice redrive dlq.jobs --offset 3,7,10:20 --dry-run
  sluice redrive dlq.jobs --filter "key = 'test'" --discard
  sluice redrive dlq.jobs --origin jobs
  sluice redrive dlq.jobs -n 10 --to jobs.retry`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Topic, o.Timeout = args[0], e.timeout
			if err := o.check(cmd.Flags().Changed); err != nil {
				return err
			}
			e.noteFilterZone(o.choice.Filter)
			return e.adminFor(0, func(ctx context.Context, c *client) error { return e.runRedrive(ctx, c, o) })
		},
	}
	outputFlag(cmd, &o.form, formTable)
	f := cmd.Flags()
	f.BoolVar(&o.list, "list", false, "list the pending dead letters instead; the first 100 without -n")
	f.BoolVar(&o.Discard, "discard", false, "finish the dead letters without sending their records")
	f.Int32VarP(&o.partition, "partition", "p", 0, "choose a partition of the dead-letter topic")
	f.StringArrayVar(&o.offsets, "offset", nil, "choose offsets, such as 3,7,10:20; the end of a range is exclusive")
	f.StringVar(&o.choice.Filter, "filter", "", "choose the dead letters that match a filter")
	f.StringVar(&o.To, "to", "", "send the records to this topic instead")
	f.StringSliceVar(&o.Origins, "origin", nil, "also trust the unmarked dead letters that name these `topics`, or '*' for any")
	f.Int64VarP(&o.Limit, "num", "n", 0, "stop after this many records")
	f.StringVar(&o.Group, "progress-group", "", "group that stores the progress (default sluice-redrive-TOPIC)")
	f.BoolVar(&o.skip, "skip-missing", false, "drop dead letters whose record is gone, and pass copies whose topic is gone")
	f.BoolVar(&o.DryRun, "dry-run", false, "count the records without changing anything")
	f.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt of --discard")
	_ = cmd.RegisterFlagCompletionFunc("to", e.completeTopics)
	return cmd
}

// check rejects an empty --offset or --filter, which would choose every dead letter if a script's variable were unset.
func (o *redriveFlags) check(given func(flag string) bool) error {
	if o.choice.Offsets = strings.Join(o.offsets, ","); given("partition") {
		o.choice.Partition = &o.partition
	}
	switch {
	case o.Limit < 0:
		return usagef("invalid -n %d: must not be negative", o.Limit)
	case given("offset") && o.choice.Offsets == "", given("filter") && o.choice.Filter == "":
		return usagef("--offset and --filter must not be empty")
	case o.list && o.Discard, (o.list || o.Discard) && (o.To != "" || o.skip):
		return usagef("--list and --discard cannot be combined with each other, --to or --skip-missing")
	case given("output") && !o.list:
		return usagef("--output needs --list")
	}
	return nil
}

func (e *env) runRedrive(ctx context.Context, c *client, o redriveFlags) error {
	queue := o.Topic
	err := e.timed(func(ctx context.Context) (err error) {
		if o.Topic, err = queues.LetterTopic(ctx, c.service(), o.Topic); err != nil {
			return err
		}
		o.Selection, err = o.choice.Selection(ctx, c.service(), o.Topic)
		return err
	})
	if queue == o.Topic {
		queue = ""
	}
	switch {
	case err != nil:
		return err
	case o.To == o.Topic:
		return usagef("--to must differ from the dead-letter topic")
	case o.list:
		return e.listLetters(ctx, c, o.Options, o.form)
	case o.Discard:
		return e.discardLetters(ctx, c, o.Options, queue, o.yes)
	}
	return e.redrive(ctx, c, o.Options, queue, o.skip)
}

const copyRemedy = "send such copies to an existing topic with --to TOPIC, or drop them with --discard; --offset and --filter choose them"

func (e *env) redrive(ctx context.Context, c *client, o redrive.Options, queue string, skip bool) error {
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
	if warning := result.GroupsWarning(queue); warning != "" {
		e.warn("%s", warning)
	}
	if result.Repeated > 0 {
		e.say("ignored %s", count(result.Repeated, "duplicate dead letter"))
	}
	var untrusted *redrive.UntrustedError
	switch {
	case errors.As(err, &untrusted):
		return failf(exitConflict, "%w; check it with --list, then add --origin %.260q or discard it", err, untrusted.Topic)
	case errors.Is(err, redrive.ErrUnrecoverable):
		return failf(exitNotFound, "%w; to continue without it, add --skip-missing", err)
	case errors.Is(err, redrive.ErrNoDestination):
		return failf(exitNotFound, "%w; %s", err, copyRemedy)
	case err != nil:
		return err
	case result.Kept > 0:
		return failf(exitNotFound, "left %s with a copy pending; %s", count(result.Kept, "dead letter"), copyRemedy)
	case len(result.Records) == 0 && result.Skipped == 0:
		e.sayNoLetters(o)
	}
	return nil
}
