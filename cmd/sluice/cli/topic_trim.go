package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// topicTrim holds the flags of `topic trim`.
type topicTrim struct {
	form, to    string
	partitions  []int32
	yes, dryRun bool
}

func (e *env) topicTrimCommand() *cobra.Command {
	var o topicTrim
	cmd := &cobra.Command{
		Use:     "trim TOPIC... --to OFFSET",
		Aliases: []string{"trim-prefix"},
		Short:   "Delete the records before an offset or a time",
		Long:    "Advances the log start offset. The remaining records keep their offsets.",
		Example: `  sluice topic trim orders --to @-7d             # prompts for confirmation
  sluice topic trim orders --to 1200 -p 3 --yes
  sluice topic trim orders --to end --dry-run    # all records; preview only`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if o.to == "" {
				return usagef("--to is required; to delete all records, use --to end")
			}
			to, err := offsets.ParseOne("--to", o.to, e.now())
			if err != nil {
				return err
			}
			return e.admin(func(_ context.Context, c *client) error { return e.topicTrim(c, o, args, to) })
		},
	}
	outputFlag(cmd, &o.form, "")
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "", "first offset to keep: 100, +5, -10, @-7d, or end")
	f.Int32SliceVarP(&o.partitions, "partition", "p", nil, "trim only these partitions")
	f.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) topicTrim(c *client, o topicTrim, names []string, to offsets.Position) error {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	plans, err := roundtrip.Map(e.ctx, names, func(ctx context.Context, name string) ([]topics.Trim, error) {
		ctx, cancel := context.WithTimeout(ctx, e.timeout)
		defer cancel()
		return topics.PlanTrim(ctx, c.service(), name, o.partitions, to)
	})
	if err != nil {
		return err
	}

	plan := slices.Concat(plans...)
	tiered := topics.TieredIn(plan)
	var what []string
	for _, t := range plan {
		if t.Deleted() > 0 {
			what = append(what, fmt.Sprintf("%s/%d: %s before offset %d", t.Topic, t.Partition, wording.UpTo(t.Deleted(), "record"), t.To))
		}
	}
	for _, warning := range topics.TrimWarnings(e.ctx, c.service(), plan) {
		e.warn("%s", warning)
	}
	switch {
	case o.dryRun:
		e.say("nothing was changed (--dry-run)")
		o.form = cmp.Or(o.form, formTable)
	case len(what) == 0:
		e.say("there are no records before %s", o.to)
	default:
		if ok, err := e.confirm("delete from", what, o.yes, false); !ok {
			return err
		}
		advise := e.undoAdvice(c, tiered, objects.DeletedRecords)
		var affected []string
		err := e.timed(func(ctx context.Context) (err error) {
			affected, err = topics.ApplyTrim(ctx, c.service(), plan)
			return err
		})
		if err != nil {
			advise(slices.DeleteFunc(tiered, func(name string) bool { return !slices.Contains(affected, name) }))
			return err
		}
		e.say("trimmed %s", count(int64(len(what)), "partition"))
		advise(tiered)
	}
	return show(e, o.form, listing[topics.Trim]{
		name: func(t topics.Trim) string { return fmt.Sprintf("%s/%d", t.Topic, t.Partition) },
		columns: []column[topics.Trim]{
			{head: "TOPIC", cell: func(t topics.Trim) string { return t.Topic }},
			{head: "PARTITION", cell: func(t topics.Trim) string { return fmt.Sprint(t.Partition) }},
			{head: "NEW-START", cell: func(t topics.Trim) string { return fmt.Sprint(t.To) }},
			{head: "DELETED", cell: func(t topics.Trim) string { return fmt.Sprint(t.Deleted()) }},
			{head: "KEPT", cell: func(t topics.Trim) string { return fmt.Sprint(t.End - t.To) }},
		},
	}, plan)
}
