package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

func (e *env) groupOffsetsCommand() *cobra.Command {
	var form string
	var topics []string
	cmd := &cobra.Command{
		Use:   "offsets GROUP",
		Short: "Show a group's committed offsets",
		Example: `  sluice group offsets billing
  sluice group offsets billing --topic orders
  sluice group offsets billing -o json > saved.json  # with metadata, for: group seek --to-file`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := groups.Offsets(ctx, c.service(), args[0])
				if err != nil {
					return err
				}
				rows := slices.DeleteFunc(found, func(o groups.Offset) bool { return len(topics) > 0 && !slices.Contains(topics, o.Topic) })
				savesOffsetsOnly := form == formName || (form == formTable && !isTerminal(e.stdout))
				if savesOffsetsOnly && slices.ContainsFunc(rows, func(o groups.Offset) bool { return offsets.HoldsState(o.Metadata) }) {
					e.warn("this list omits the metadata of the offsets; to save it too, use -o json")
				}
				return show(e, form, committedListing(), rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringArrayVarP(&topics, "topic", "t", nil, "only this topic; may be repeated")
	_ = cmd.RegisterFlagCompletionFunc("topic", e.completeTopics)
	return cmd
}

func committedListing() listing[groups.Offset] {
	return listing[groups.Offset]{
		name: func(r groups.Offset) string { return fmt.Sprintf("%s/%d/%d", r.Topic, r.Partition, r.Offset) },
		columns: []column[groups.Offset]{
			{head: "TOPIC", cell: func(r groups.Offset) string { return r.Topic }},
			{head: "PARTITION", cell: func(r groups.Offset) string { return strconv.Itoa(int(r.Partition)) }},
			{head: "OFFSET", cell: func(r groups.Offset) string { return known(r.Offset) }},
			{head: "EPOCH", cell: func(r groups.Offset) string { return strconv.Itoa(int(r.LeaderEpoch)) }, wide: true},
			{head: "METADATA", cell: func(r groups.Offset) string { return strings.TrimSpace(r.Metadata) }, wide: true},
		},
	}
}
