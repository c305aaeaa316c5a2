package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/controller/limit"
)

func (e *env) limitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "limit",
		Short: "Limit the topics under a prefix, and show what each prefix uses",
		Long: `A limit binds every user who creates or changes a topic whose name begins with its prefix. The prefix "" covers
the cluster. A limit never rejects a record, and changes no topic.`,
		Example: `  sluice limit set shop. max_partitions=200 min_replicas=3 retention.ms=..30d
  sluice limit list
  sluice limit check`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	for _, sub := range []*cobra.Command{e.limitSetCommand(), e.limitListCommand(), e.limitCheckCommand(), e.limitDeleteCommand()} {
		sub.ValidArgsFunction = cobra.NoFileCompletions
		sub.Annotations = map[string]string{clientVerb: "yes"}
		cmd.AddCommand(sub)
	}
	return cmd
}

func (e *env) limitListCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the limits, with the topics, partitions, bytes and traffic of each prefix",
		Long: `DISK counts every replica, and BUCKET one copy. The rates are those of the last minute. You see the prefixes under
which you may describe topics.`,
		Example: `  sluice limit list
  sluice limit list -o name
  sluice limit list -o json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				report, err := limits.Usage(ctx, c.service())
				if err != nil {
					return err
				}
				for _, missing := range report.Missing {
					e.warn("%v", missing)
				}
				if n := len(report.Breaches); n > 0 {
					e.warn("topics break %s; see sluice limit check", count(int64(n), "rule"))
				}
				return show(e, form, limitListing(), report.Rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func limitListing() listing[limits.Row] {
	return listing[limits.Row]{
		name: func(r limits.Row) string { return r.Prefix }, untruncated: true,
		columns: []column[limits.Row]{
			{head: "PREFIX", cell: func(r limits.Row) string { return limits.PrefixText(r.Prefix) }},
			{head: "TOPICS", cell: func(r limits.Row) string { return strconv.Itoa(r.Topics) }},
			{head: "PARTITIONS", cell: limits.Row.PartitionsText},
			{head: "DISK", cell: func(r limits.Row) string { return r.BytesText(r.Disk) }},
			{head: "BUCKET", cell: func(r limits.Row) string { return r.BytesText(r.Bucket) }},
			{head: "IN", cell: func(r limits.Row) string { return knownRate(r.BytesIn) }},
			{head: "OUT", cell: func(r limits.Row) string { return knownRate(r.BytesOut) }},
			{head: "LIMITS", cell: func(r limits.Row) string { return strings.Join(limits.Pairs(r.Values), " ") }},
		},
	}
}

func knownRate(bytesPerSecond *int64) string {
	if bytesPerSecond == nil {
		return "-"
	}
	return wording.Bytes(*bytesPerSecond) + "/s"
}

func (e *env) limitCheckCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "check [PREFIX]",
		Short: "List the topics that break a limit",
		Long: `Such a topic is older than the limit, or a restore, a mirror or a broker has created it. It stays usable, and may move
towards the limit. The exit status is 1 if there is one.`,
		Example: `  sluice limit check
  sluice limit check shop.
  sluice limit check -o json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				breaches, err := limits.Breaches(ctx, c.service(), strings.Join(args, ""))
				if err != nil {
					return err
				}
				if err := show(e, form, breachListing(), breaches); err != nil || len(breaches) == 0 {
					return err
				}
				return failf(exitFailed, "topics break %s", count(int64(len(breaches)), "rule"))
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func breachListing() listing[limit.Breach] {
	return listing[limit.Breach]{
		name: func(b limit.Breach) string { return b.Topic },
		columns: []column[limit.Breach]{
			{head: "PREFIX", cell: func(b limit.Breach) string { return limits.PrefixText(b.Prefix) }},
			{head: "TOPIC", cell: limits.TopicText},
			{head: "KEY", cell: func(b limit.Breach) string { return b.Key }},
			{head: "VALUE", cell: func(b limit.Breach) string { return limits.WithUnits(b.Key, b.Value) }},
			{head: "LIMIT", cell: func(b limit.Breach) string { return limits.WithUnits(b.Key, b.Limit) }},
		},
	}
}

func (e *env) limitSetCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "set PREFIX KEY=VALUE...",
		Short: "Set keys of a limit",
		Long: `  max_partitions=N   the total of the topics under the prefix; every matching prefix's total applies
  min_replicas=N     the least replication factor
  SETTING=LOW..HIGH  the range of a topic setting; either end may be missing
  SETTING=A,B        its allowed values
  SETTING=any        no bound, although a shorter prefix has one
For replicas and settings, the longest prefix that names the key wins.
The command lists the topics that break the limit.`,
		Example: `  sluice limit set shop. max_partitions=200 retention.ms=1h..30d
  sluice limit set shop.streams retention.ms=any
  sluice limit set "" sluice.durability=strict --dry-run`,
		Args: e.minArgs(2, "a prefix and KEY=VALUE"),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			change := limits.Change{Prefix: args[0]}
			if change.Set, err = limits.ParsePairs(args[1:], limits.Parse); err != nil {
				return err
			}
			return e.changeLimit(change, true, dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) limitDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete PREFIX [KEY...]",
		Aliases: []string{"rm"},
		Short:   "Delete some or all keys of a limit",
		Example: `  sluice limit delete shop.                    # prompts for confirmation
  sluice limit delete shop. retention.ms --yes
  sluice limit delete "" --dry-run             # preview only`,
		Args: e.minArgs(1, "a prefix"),
		RunE: func(_ *cobra.Command, args []string) error {
			return e.changeLimit(limits.Change{Prefix: args[0], Remove: args[1:], RemoveAll: len(args) == 1}, yes, dryRun)
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) changeLimit(change limits.Change, yes, dryRun bool) error {
	return e.admin(func(ctx context.Context, c *client) error {
		plan, err := limits.PlanChange(ctx, c.service(), change)
		if err != nil {
			return err
		}
		for _, b := range plan.Breaches {
			e.warn("%s", b.String())
		}
		if !plan.Changes() {
			e.say("no changes")
			return nil
		}

		what := fmt.Sprintf("the limit of prefix %q from %s to %s", plan.Prefix, limits.Text(plan.Before), limits.Text(plan.After))
		if ok, err := e.confirmWith("", "change", []string{what}, yes, dryRun); !ok {
			return err
		}
		return e.timed(func(ctx context.Context) error { return plan.Apply(ctx, c.service()) })
	})
}
