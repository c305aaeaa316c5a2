package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func (e *env) topicDescribeCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "describe TOPIC...",
		Short: "Show a topic's partitions, offsets and settings",
		Example: `  sluice topic describe orders
  sluice topic describe orders -o wide           # include default settings
  sluice topic describe orders -o json`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				pages, names, err := forNames(e, args, func(ctx context.Context, some []string) ([]topics.Detail, error) {
					return describeTopicPages(ctx, c.service(), some, form)
				})
				if len(names) == 0 && err != nil {
					return err
				}
				return errors.Join(show(e, form, listing[topics.Detail]{
					name:   func(p topics.Detail) string { return p.Name },
					single: len(args) == 1 && !cmd.Flags().Changed("regex"),
					text:   e.topicPageText,
				}, pages), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func describeTopicPages(ctx context.Context, c *ops.Client, names []string, form string) ([]topics.Detail, error) {
	pages, err := topics.Describe(ctx, c, names, topics.Include{Defaults: form == formWide})
	if err != nil || (form != formTable && form != formWide) {
		return pages, err
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	_ = topics.AddProtectingQueues(ctx, c, pages) // Only a note depends on it.
	return pages, nil
}

func (e *env) topicPageText(w io.Writer, wide bool, pages []topics.Detail) {
	for i, p := range pages {
		if i > 0 {
			fmt.Fprintln(w)
		}
		internal := ""
		if p.Internal {
			internal = ", internal"
		}
		writeTo(w, "%s: %s, %s, %s%s\nid: %s\n", p.Name,
			count(int64(p.Partitions), "partition"), count(int64(p.Replicas), "replica"),
			p.Contents(), internal, p.ID)
		for _, c := range p.Config {
			if wide {
				writeTo(w, "%s=%s (%s)\n", c.Name, e.settingText(c.Name, c.Value), c.Source)
			} else {
				writeTo(w, "%s=%s\n", c.Name, e.settingText(c.Name, c.Value))
			}
		}
		fmt.Fprintln(w)
		heads := []string{"PARTITION", "LEADER", "REPLICAS", "IN-SYNC", "START", "END"}
		if slices.ContainsFunc(p.PartitionList, func(r topics.Partition) bool { return r.Remote != nil }) {
			heads = append(heads, tierHeads...)
		}
		var rows [][]string
		for _, r := range p.PartitionList {
			rows = append(rows, append([]string{
				strconv.Itoa(int(r.Partition)), known(int64(r.Leader)), ids(r.Replicas),
				ids(r.InSync), known(r.Start), known(r.End),
			}, tierCells(r.Remote)...)[:len(heads)])
		}
		writeTable(w, heads, rows, e.colorful(e.stdout))
		if late := p.LateExpiry; late != nil { // Not on stdout, where scripts search for the names of settings.
			e.say("note: records of %s can outlast retention.ms (%s) by segment.ms (%s), because only whole segments expire",
				p.Name, wording.ExactMillis(late.RetentionMs), wording.ExactMillis(late.SegmentMs))
		}
		if p.ProtectingQueue != "" {
			e.say("note: %s cannot be deleted, because it holds the dead letters of the protected queue %s", p.Name, p.ProtectingQueue)
		}
	}
}

// known formats a number that is negative if it is unknown.
func known(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

func ids(list []int32) string {
	var out []string
	for _, id := range list {
		out = append(out, strconv.Itoa(int(id)))
	}
	return strings.Join(out, ",")
}
