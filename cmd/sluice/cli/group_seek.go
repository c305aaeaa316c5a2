package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
)

// groupSeek is what the flags of group seek say.
type groupSeek struct {
	form   string
	to     string
	by     int64
	topics []string
	dryRun bool
	share  bool
}

// seekRow is where a group stands on a partition, and where it goes.
type seekRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from_offset"` // -1: none
	To        int64  `json:"to_offset"`
	End       int64  `json:"end_offset"`
}

func (e *env) groupSeekCommand() *cobra.Command {
	var o groupSeek
	cmd := &cobra.Command{
		Use:   "seek GROUP --to OFFSET",
		Short: "Reset a group's committed offsets",
		Long: `The group must have no active members. Offsets are written as in "sluice consume": start, end, 100, +5 (after the
start), -10 (before the end), @-1h, @2026-01-01. Without --topic, every topic with a committed offset is reset.
An out-of-range offset is replaced by the partition's start or end offset.
A share group also forgets its acknowledgements and delivery counts in the partitions that are reset.`,
		Example: `  sluice group seek billing --to start
  sluice group seek billing --to @-10m --dry-run     # preview only
  sluice group seek billing --to end --topic orders
  sluice group seek billing --by -100 --topic orders:0,1`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if (o.to == "") == !cmd.Flags().Changed("by") {
				return usagef("specify exactly one of --to OFFSET and --by N")
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return e.groupSeek(ctx, c, o, args[0])
			})
		},
	}
	outputFlag(cmd, &o.form, formTable)
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "", "target offset: start, end, 100, +5, -10, @-1h")
	f.Int64Var(&o.by, "by", 0, "shift the committed offsets by this amount; negative values rewind")
	f.StringArrayVarP(&o.topics, "topic", "t", nil, "only this topic, or topic:0,1; may be repeated")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the new offsets without committing them")
	f.BoolVar(&o.share, "share", false, "create a group that does not exist as a share group")
	_ = cmd.RegisterFlagCompletionFunc("topic", e.completeTopics)
	return cmd
}

func (e *env) groupSeek(ctx context.Context, c *client, o groupSeek, group string) error {
	g, err := groupOfType(ctx, c, group, o.share)
	if err != nil {
		return err
	}
	if err := requireEmpty(g, "seek"); err != nil {
		return err
	}
	committed, err := c.groups().Positions(ctx, g)
	if err != nil {
		return err
	}
	if o.share {
		if err := c.groups().CheckShareSupport(ctx); err != nil {
			return err
		}
		g.Type = groupadmin.Share
	}
	rows, err := e.seekRows(ctx, c, o, group, committed)
	if err != nil {
		return err
	}
	if !o.dryRun {
		moved := kadm.Offsets{}
		for _, r := range rows {
			moved.Add(kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.To, LeaderEpoch: -1})
		}
		if err := c.groups().Reset(ctx, g, moved); err != nil {
			return fmt.Errorf("seek %w", err)
		}
	}
	if err := show(e, o.form, seekListing(), rows); err != nil {
		return err
	}
	if o.dryRun {
		e.say("nothing was changed (--dry-run)")
	} else {
		e.say("reset offsets of group %s on %s", group, count(int64(len(rows)), "partition"))
	}
	return nil
}

func (e *env) seekRows(ctx context.Context, c *client, o groupSeek, group string,
	committed groupadmin.Positions) ([]seekRow, error) {
	topics, only, err := seekTopics(o.topics, committed)
	if err != nil {
		return nil, err
	}
	if len(topics) == 0 {
		return nil, failf(exitNotFound, "group %q has no committed offsets; specify topics with --topic", group)
	}
	var to offsetRange
	if o.to != "" {
		if to, err = parseRange(o.to, e.now()); err != nil {
			return nil, err
		}
		if to.bounded {
			return nil, usagef("invalid --to %q: expected a single offset, not a range", o.to)
		}
	}
	spans, err := resolveRetrying(ctx, c, topics, to, false)
	if err != nil {
		return nil, err
	}
	var rows []seekRow
	for k, s := range spans {
		if ps := only[k.topic]; len(ps) > 0 && !slices.Contains(ps, k.partition) {
			continue
		}
		r := seekRow{Topic: k.topic, Partition: k.partition, From: -1, To: s.from, End: s.end}
		if at, ok := committed[k.inGroup()]; ok {
			r.From = at.Offset
		}
		if o.to == "" {
			r.To = min(max(max(r.From, s.start)+o.by, s.start), s.end)
		}
		rows = append(rows, r)
	}
	for t, ps := range only {
		for _, p := range ps {
			if _, ok := spans[tp{t, p}]; !ok {
				return nil, failf(exitNotFound, "topic %q has no partition %d", t, p)
			}
		}
	}
	slices.SortFunc(rows, func(a, b seekRow) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition) - int(b.Partition)
	})
	return rows, nil
}

// seekTopics reads --topic, or takes all topics with an offset. only holds the partitions named.
func seekTopics(args []string, committed groupadmin.Positions) (topics []string,
	only map[string][]int32, err error) {
	only = make(map[string][]int32)
	for _, a := range args {
		name, list, some := strings.Cut(a, ":")
		topics = append(topics, name)
		if !some {
			continue
		}
		for _, p := range strings.Split(list, ",") {
			n, err := strconv.ParseInt(strings.TrimSpace(p), 10, 32)
			if err != nil || n < 0 {
				return nil, nil, usagef("--topic %q: invalid partition %q", a, p)
			}
			only[name] = append(only[name], int32(n))
		}
	}
	if len(args) == 0 {
		topics = committed.Topics()
	}
	slices.Sort(topics)
	return slices.Compact(topics), only, nil
}

func seekListing() listing[seekRow] {
	return listing[seekRow]{
		name: func(r seekRow) string { return fmt.Sprintf("%s/%d", r.Topic, r.Partition) },
		columns: []column[seekRow]{
			{head: "TOPIC", cell: func(r seekRow) string { return r.Topic }},
			{head: "PARTITION", cell: func(r seekRow) string { return strconv.Itoa(int(r.Partition)) }},
			{head: "FROM", cell: func(r seekRow) string { return offsetText(r.From) }},
			{head: "TO", cell: func(r seekRow) string { return offsetText(r.To) }},
			{head: "LAG", cell: func(r seekRow) string { return strconv.FormatInt(r.End-r.To, 10) }},
		},
	}
}
