package cli

import (
	"github.com/spf13/cobra"
)

func (e *env) clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Check cluster health, rebalance partitions and decommission brokers",
		Example: `  sluice cluster health
  sluice cluster wait --healthy --timeout 30s
  sluice cluster drain 4 --wait && sluice cluster remove 4
  sluice cluster rebalance --dry-run`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.clusterStatusCommand(), e.clusterHealthCommand(), e.clusterRebalanceCommand(),
		e.clusterWaitCommand(), e.clusterDrainCommand(), e.clusterUndrainCommand(), e.clusterRemoveCommand(),
		e.clusterUpgradeCommand(), e.clusterLogDirsCommand(), e.clusterRestoreCommand(), e.clusterConfirmCommand(),
		e.clusterReportCommand(), e.clusterClientsCommand(), e.clusterLatencyCommand(), e.clusterUsageCommand())
	return cmd
}
