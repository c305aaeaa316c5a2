package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/selector"
)

func (e *env) viewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "view",
		Short: "Explain and test filters for views (filtered, read-only topics)",
		Example: `  sluice view explain "header('region') = 'eu' AND json('$.total') > 100"
  sluice view test orders "header('region') = 'eu'"
  sluice topic create orders.eu -c view.source=orders -c "view.filter=header('region') = 'eu'"
  sluice consume orders.eu`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.viewExplainCommand(), e.viewTestCommand())
	return cmd
}

// withFilter wants n arguments, the last of which is a filter.
func (e *env) withFilter(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return usagef("%q takes %s: enclose the filter in double quotes", cmd.CommandPath(), what)
		}
		return e.minArgs(n, what)(cmd, args)
	}
}

// warnOfFilter warns of a new filter that cannot read the values of a topic.
func (e *env) warnOfFilter(topic, filter string) {
	e.noteFilterZone(filter)
	if schemas.ReadsOnlyJSON(filter) {
		e.askRegistry(func(ctx context.Context, r *schemas.Registry) {
			if warning := r.FilterWarning(ctx, topic, filter); warning != "" {
				e.warn("%s", warning)
			}
		})
	}
}

// checkView reports what the creation of a view would, if the filter depends on schemas.
func (e *env) checkView(topic string, f *selector.Filter) {
	if inKey, inValue := f.SchemaFields(); !inKey && !inValue && !schemas.ReadsOnlyJSON(f.String()) {
		return
	}
	objection := ""
	_ = e.admin(func(ctx context.Context, c *client) error { // The test has its result without the check.
		objection = topics.ViewObjection(ctx, c.service(), topic, f.String())
		return nil
	})
	if objection != "" {
		e.warn("a view with this filter would be rejected: %s", objection)
	} else {
		e.warnOfFilter(topic, f.String())
	}
}

// warnOfNewFilters is warnOfFilter for the views and queues of a plan.
func (e *env) warnOfNewFilters(changes []manifest.Change) {
	for i, c := range changes {
		if c.Kind == "view" && c.Field == "filter" {
			e.warnOfFilter(changes[i-1].To, c.To) // The source precedes the filter.
		} else if c.Kind == "queue" && strings.HasSuffix(c.Field, config.ShareFilterKey) {
			e.warnOfFilter(c.Name, c.To)
		}
	}
}
