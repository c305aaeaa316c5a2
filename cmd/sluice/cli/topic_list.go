package cli

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func topicListing() listing[topics.Topic] {
	return listing[topics.Topic]{
		name: func(t topics.Topic) string { return t.Name },
		columns: []column[topics.Topic]{
			{head: "NAME", cell: func(t topics.Topic) string { return t.Name }},
			{head: "PARTITIONS", cell: func(t topics.Topic) string { return strconv.Itoa(t.Partitions) }},
			{head: "REPLICAS", cell: func(t topics.Topic) string { return strconv.Itoa(t.Replicas) }},
			{head: "ID", cell: func(t topics.Topic) string { return t.ID }, wide: true},
			{head: "INTERNAL", cell: func(t topics.Topic) string { return strconv.FormatBool(t.Internal) }, wide: true},
		},
	}
}

func (e *env) topicListCommand() *cobra.Command {
	var form string
	var internal bool
	var match []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List topics",
		Example: `  sluice topic list
  sluice topic list --internal -o wide
  sluice topic list -o name | xargs -n1 sluice topic describe`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			pattern, err := topics.Compile(match...)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				rows, err := topics.List(ctx, c.service(), internal)
				if err != nil {
					return err
				}
				if !internal && isTable(form) {
					rows = slices.DeleteFunc(rows, topics.Topic.Auxiliary)
				}
				return show(e, form, topicListing(), pattern.Select(rows))
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVarP(&internal, "internal", "i", false, "include internal topics, and _sluice_schemas in a table")
	cmd.Flags().StringArrayVar(&match, "regex", nil, "only topics whose whole name matches this regular expression")
	return cmd
}
