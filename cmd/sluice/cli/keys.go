package cli

import (
	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

func completeTopicKeys(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return settings.KeyNames(config.TopicKeys()),
		cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
}
