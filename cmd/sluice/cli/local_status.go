package cli

import "github.com/spf13/cobra"

func (e *env) localStatusCommand() *cobra.Command {
	var dir, form string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the brokers of the local cluster",
		Long:  "-o name prints the broker addresses as a comma-separated bootstrap.servers list.",
		Example: `  sluice local status
  sluice local status -o wide                     # include log and data paths
  export SLUICE_BOOTSTRAP_SERVER=$(sluice local status -o name)`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			l, err := e.viewLocal(dir)
			if err != nil {
				return err
			}
			return show(e, form, e.localListing(), []localPage{l.page()})
		},
	}
	localFlag(cmd, &dir)
	outputFlag(cmd, &form, formTable)
	return cmd
}
