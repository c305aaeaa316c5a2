package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func (e *env) topicDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete TOPIC...",
		Aliases: []string{"rm"},
		Short:   "Delete topics and all their records",
		Example: `  sluice topic delete orders                     # prompts for confirmation
  sluice topic delete orders payments --yes
  sluice topic delete orders --dry-run           # preview only`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				losses, names, failed := forNames(e, args, func(ctx context.Context, some []string) ([]topics.Loss, error) {
					return topics.PlanDelete(ctx, c.service(), some)
				})
				if len(names) == 0 {
					return failed
				}
				if dryRun || (!yes && e.interactive()) {
					e.sayRecentClients(c, losses)
				}
				if ok, err := e.confirm("delete", topicLosses(losses), yes, dryRun); !ok {
					return errors.Join(err, failed)
				}
				return errors.Join(failed, e.topicDelete(c, names, losses))
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

// topicDelete has its own bound: the question may have taken long.
func (e *env) topicDelete(c *client, names []string, losses []topics.Loss) error {
	var tiered []string
	for _, l := range losses {
		if l.Tiered() {
			tiered = append(tiered, l.Name)
		}
	}
	advise := e.undoAdvice(c, tiered, objects.DeletedTopic)

	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	outcomes := topics.DeleteAll(ctx, c.service(), names)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(outcomes)) {
		if errs = append(errs, outcomes[name]); outcomes[name] == nil {
			e.say("deleted topic %s", name)
		}
	}
	advise(slices.DeleteFunc(tiered, func(name string) bool { return outcomes[name] != nil }))
	return errors.Join(errs...)
}

// topicLosses describes what is deleted with each topic: "orders: 12 partitions, up to 3 records, 1 active group (billing)".
func topicLosses(losses []topics.Loss) []string {
	var out []string
	for _, l := range losses {
		text := fmt.Sprintf("%s: %s, %s%s", l.Name, count(int64(l.Partitions), "partition"), l.Contents(), activeText(", ", l.ActiveGroups))
		for _, view := range l.Views {
			text += ", the view " + view.Name + activeText(" with ", view.ActiveGroups)
		}
		if l.Warning != "" {
			text += "; this is an INTERNAL topic: " + l.Warning
		}
		if l.Incomplete != nil {
			text += "; active groups may be missing: " + l.Incomplete.Error()
		}
		out = append(out, text)
	}
	return out
}

func activeText(prefix string, groups []string) string {
	if len(groups) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%s (%s)", prefix, count(int64(len(groups)), "active group"), strings.Join(quoteAll(groups, quoteCell), ", "))
}
