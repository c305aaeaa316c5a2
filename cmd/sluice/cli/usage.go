package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func (e *env) clusterUsageCommand() *cobra.Command {
	var form string
	var open, resources bool
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "usage [TEXT...]",
		Short: "Show which clients have used the cluster in the last 35 days",
		Long: `Lists the clients, with the highest present rate first and then the most recent. Each TEXT must occur in the
principal, client id, library, host, listener, operation or resource. If a client fails, see "sluice cluster clients".`,
		Example: `  sluice cluster usage                           # who causes the load now
  sluice cluster usage --open --since 1d         # who still comes without a login or TLS
  sluice cluster usage "librdkafka 1."           # who has an old library
  sluice cluster usage --resources User:billing -o json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if since < 0 {
				return usagef("--since must not be negative")
			}
			q := uses.Query{View: uses.ByClient, WithinMs: since.Milliseconds()}
			if resources {
				q.View = uses.ByAccess
			}

			return e.admin(func(ctx context.Context, c *client) error {
				l, err := clients.List(ctx, c.service(), q)
				if err != nil {
					return err
				}
				l.Rows = slices.DeleteFunc(l.Rows, func(row clients.Line) bool { return (open && row.Open() == "") || !hasAll(row.Texts, args) })
				return showHistory(e, form, l, l.Coverage, e.usageListing(resources), l.Rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVar(&open, "open", false, "only clients without a login or without TLS")
	cmd.Flags().BoolVar(&resources, "resources", false, "a row for each operation and resource of a client")
	cmd.Flags().DurationVar(&since, "since", 0, "only rows with a request in this period, such as 1h or 7d")
	return cmd
}

// hasAll reports whether each text occurs in one of the fields, in any case.
func hasAll(fields func() []string, texts []string) bool {
	if len(texts) == 0 {
		return true
	}
	all := strings.ToLower(strings.Join(fields(), "\n"))
	return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, strings.ToLower(text)) })
}

func (e *env) topicClientsCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "clients TOPIC",
		Short: "Show who has written and read a topic and its views in the last 35 days",
		Example: `  sluice topic clients orders
  sluice topic clients orders -o wide            # include the listener and the first request
  sluice topic clients orders -o json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				if _, err := topicDetails(ctx, c, args); err != nil {
					return err
				}
				l, err := clients.OfTopic(ctx, c.service(), args[0])
				if err != nil {
					return err
				}
				table := e.usageListing(true)
				table.columns = append(table.columns, column[clients.Line]{head: "GROUP", cell: clients.Line.Group})
				return showHistory(e, form, l, l.Coverage, table, l.Rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) topicUnusedCommand() *cobra.Command {
	var form string
	var criteria clients.Criteria
	cmd := &cobra.Command{
		Use:   "unused",
		Short: "List the topics whose records no client has written or read",
		Long: `A topic is "unused" only if every broker has recorded the whole period, and it has no subscriber and no unfinished jobs.
Otherwise it is "unknown". -o name prints only the unused ones.`,
		Example: `  sluice topic unused
  sluice topic unused -o name
  sluice topic unused --tolerate-gaps 5m
  sluice topic unused --for 7d -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				idle, err := clients.Unused(ctx, c.service(), criteria)
				if err != nil {
					return err
				}
				if form == formName { // Scripts delete these.
					idle.Topics = slices.DeleteFunc(idle.Topics, func(t clients.IdleTopic) bool { return !t.Unused })
				}

				return showHistory(e, form, idle, idle.Coverage, listing[clients.IdleTopic]{
					name: func(t clients.IdleTopic) string { return t.Name }, untruncated: true,
					columns: []column[clients.IdleTopic]{
						{head: "NAME", cell: func(t clients.IdleTopic) string { return t.Name }},
						{head: "LAST-USE", cell: func(t clients.IdleTopic) string { return e.ago(t.LastMs) }},
						{head: "STATE", cell: clients.IdleTopic.Verdict},
					},
				}, idle.Topics)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().DurationVar(&criteria.Period, "for", clients.Month, "the period without a use, up to 35d")
	cmd.Flags().Lookup("for").DefValue = "32d"
	cmd.Flags().DurationVar(&criteria.Tolerated, "tolerate-gaps", 0, "accept that up to this much of the period was not recorded, as after a crash")
	return cmd
}

// showHistory prints the whole result as JSON or YAML, and otherwise its rows. The coverage also goes to stderr.
func showHistory[W clients.Listing | clients.IdleTopics, T any](e *env, form string, whole W, c clients.Coverage, l listing[T], rows []T) (err error) {
	if form == formJSON || form == formYAML {
		err = show(e, form, listing[W]{single: true}, []W{whole})
	} else {
		err = show(e, form, l, rows)
	}

	for _, note := range c.Notes() {
		e.say("%s", note)
	}
	if err == nil && len(c.Missing) > 0 {
		return failf(exitUnreachable, "the list lacks the history of %s", count(int64(len(c.Missing)), "broker"))
	}
	return err
}

func (e *env) ago(ms int64) string {
	if ms == 0 {
		return "-"
	}
	return clients.Age(e.now().UnixMilli()-ms) + " ago"
}

func (e *env) usageListing(withAccess bool) listing[clients.Line] {
	type line = clients.Line
	columns := []column[line]{
		{head: "PRINCIPAL", cell: line.User},
		{head: "CLIENT-ID", cell: line.Client},
		{head: "LIBRARY", cell: line.Library},
		{head: "HOST", cell: func(l line) string { return l.Host }},
		{head: "LISTENER", cell: func(l line) string { return l.Listener }, wide: withAccess},
		{head: "OPEN", cell: line.Open, wide: withAccess},
	}
	if withAccess {
		columns = append(columns, column[line]{head: "OPERATION", cell: line.Action}, column[line]{head: "RESOURCE", cell: line.Target})
	}
	return listing[line]{name: line.User, columns: append(columns, []column[line]{
		{head: "RATE", cell: func(l line) string { return bytesText(l.BytesPerSec) + "/s" }},
		{head: "BYTES", cell: func(l line) string { return bytesText(l.Bytes) }},
		{head: "FIRST", cell: func(l line) string { return e.ago(l.FirstMs) }, wide: true},
		{head: "LAST", cell: func(l line) string { return e.ago(l.LastMs) }},
	}...)}
}

// sayRecentClients precedes the prompt for a deletion.
func (e *env) sayRecentClients(c *client, losses []topics.Loss) {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	for _, line := range topics.RecentClients(ctx, c.service(), losses) {
		writeTo(e.stderr, "%s\n", line)
	}
}
