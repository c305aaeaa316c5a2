package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// groupSeek is what the flags of group seek say.
type groupSeek struct {
	form   string
	to     string
	by     int64
	topics []string
	dryRun bool
	share  bool

	toGroup, toFile string
}

func (e *env) groupSeekCommand() *cobra.Command {
	var o groupSeek
	cmd := &cobra.Command{
		Use:   "seek GROUP --to OFFSET",
		Short: "Reset a group's committed offsets",
		Long: `The group must have no active members. Offsets are written as in "sluice consume": start, end, 100, +5 (after the
start), -10 (before the end), @-1h, @2026-01-01. Without --topic, every topic with a committed offset is reset.
An out-of-range offset is replaced by the partition's start or end offset.
An offset keeps its metadata only if --to-group or a JSON file supplies it.
A share group also forgets its acknowledgements and delivery counts in the partitions that are reset.`,
		Example: `  sluice group seek billing --to start
  sluice group seek billing --to @-10m --dry-run     # preview only
  sluice group seek billing --to end --topic orders
  sluice group seek billing --by -100 --topic orders:0,1
  sluice group seek billing-v2 --to-group billing
  sluice group seek billing --to-file saved.json     # from: group offsets billing -o json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			seek, err := o.request(e, args[0], cmd.Flags().Changed("by"))
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return e.groupSeek(ctx, c, o, seek)
			})
		},
	}
	outputFlag(cmd, &o.form, formTable)
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "", "target offset: start, end, 100, +5, -10, @-1h")
	f.Int64Var(&o.by, "by", 0, "shift the committed offsets by this amount; negative values rewind")
	f.StringVar(&o.toGroup, "to-group", "", "copy the committed offsets of this group")
	f.StringVar(&o.toFile, "to-file", "", `read "group offsets -o json", or lines of TOPIC PARTITION OFFSET, from a file; - is stdin`)
	_ = cmd.RegisterFlagCompletionFunc("to-group", e.completeGroups)
	f.StringArrayVarP(&o.topics, "topic", "t", nil, "only this topic, or topic:0,1; may be repeated")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the new offsets without committing them")
	f.BoolVar(&o.share, "share", false, "create a group that does not exist as a share group")
	_ = cmd.RegisterFlagCompletionFunc("topic", e.completeTopics)
	return cmd
}

func (o groupSeek) request(e *env, group string, shift bool) (s groups.Seek, err error) {
	s = groups.Seek{Group: group, Share: o.share, ToGroup: o.toGroup}
	if s.Topics, err = groups.ParseSelection(o.topics); err != nil {
		return s, err
	}
	switch copies := o.toGroup != "" || o.toFile != ""; {
	case copies && (o.to != "" || shift || o.toGroup != "" && o.toFile != ""):
		err = usagef("specify only one of --to, --by, --to-group and --to-file")
	case o.toFile != "":
		if s.ToOffsets, err = e.readOffsets(o.toFile); err != nil {
			err = usagef("--to-file %s: %w", o.toFile, err)
		}
	case copies:
	case (o.to != "") == shift:
		err = usagef("specify exactly one of --to OFFSET and --by N")
	case shift:
		s.By = &o.by
	default:
		s.To = new(offsets.Position)
		*s.To, err = offsets.ParseOne("--to", o.to, e.now())
	}
	return s, err
}

func (e *env) readOffsets(path string) (groupadmin.Positions, error) {
	text, err := e.readText(path)
	if err != nil {
		return nil, err
	}
	return offsets.ParseSaved(text)
}

func (e *env) groupSeek(ctx context.Context, c *client, o groupSeek, seek groups.Seek) error {
	plan, err := groups.PlanSeek(ctx, c.service(), seek)
	if err == nil && !o.dryRun {
		err = plan.Apply(ctx, c.service())
	}
	if err != nil {
		return err
	}
	if err := show(e, o.form, seekListing(), plan.Moves); err != nil {
		return err
	}
	for _, warning := range plan.MetadataWarnings() {
		e.warn("%s", warning)
	}
	if o.dryRun {
		e.say("%s", plan.Effect())
		e.say("nothing was changed (--dry-run)")
	} else {
		e.say("reset offsets of group %s on %s", seek.Group, count(int64(len(plan.Moves)), "partition"))
	}
	return nil
}

func seekListing() listing[groups.Move] {
	return listing[groups.Move]{
		name: func(r groups.Move) string { return fmt.Sprintf("%s/%d", r.Topic, r.Partition) },
		columns: []column[groups.Move]{
			{head: "TOPIC", cell: func(r groups.Move) string { return r.Topic }},
			{head: "PARTITION", cell: func(r groups.Move) string { return strconv.Itoa(int(r.Partition)) }},
			{head: "FROM", cell: func(r groups.Move) string { return known(r.From) }},
			{head: "TO", cell: func(r groups.Move) string { return known(r.To) }},
			{head: "LAG", cell: func(r groups.Move) string { return strconv.FormatInt(r.End-r.To, 10) }},
		},
	}
}
