package cli

import (
	"github.com/spf13/cobra"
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
