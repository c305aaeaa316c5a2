package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/config"
)

// awaitsConfirmation ends the output of every command that loses metadata.
const awaitsConfirmation = `retention, compaction and queues with a share.filter wait, and "sluice cluster health" fails: ` +
	`check the settings, repeat lost changes, then run "sluice cluster confirm-settings"`

func (e *env) clusterConfirmCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "confirm-settings",
		Short: "Resume retention and compaction after a recovery, restore or forced promotion",
		Long: `Lost metadata can undo a change that was meant to keep records, such as a longer retention.ms. The brokers therefore
delete nothing by a setting until you run this command. First check the settings of topics, groups and brokers,
and repeat the lost changes. See "sluice docs operate/recover".`,
		Example: `  sluice cluster confirm-settings
  sluice topic alter orders -c retention.ms=-1 && sluice cluster confirm-settings
  sluice cluster wait --healthy && sluice apply -f cluster.yaml && sluice cluster confirm-settings`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE:              func(*cobra.Command, []string) error { return e.adminRetrying(e.confirmSettings) },
	}
}

// confirmSettings returns once every running broker has resumed.
func (e *env) confirmSettings(ctx context.Context, c *client) error {
	if err := cluster.ConfirmSettings(ctx, c.service()); err != nil {
		return err
	}
	var waiting []int32
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		switch v, err := cluster.Inspect(ctx, c.service()); {
		case err == nil:
			waiting = v.Unconfirmed()
		case waiting == nil:
			return err
		}
		if len(waiting) == 0 {
			e.say("the settings are confirmed; retention and compaction are running")
			return nil
		}
		if !pause(ctx, wait) {
			return failf(exitFailed, "brokers %v still have %s=true; if it is in their configuration, restart them without it",
				waiting, config.UnconfirmedKey)
		}
	}
}
