package cli

import (
	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

func (e *env) groupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe and delete groups of any type, and reset their offsets",
		Example: `  sluice group list
  sluice group describe billing
  sluice group seek billing --to @-1h --dry-run
  sluice group delete billing --yes`,
		Aliases: []string{"groups"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.groupListCommand(), e.groupDescribeCommand(), e.groupSeekCommand(),
		e.groupDeleteCommand(), e.groupOffsetsCommand(), e.groupDeleteOffsetsCommand(), e.groupRemoveMembersCommand())
	return cmd
}

func (c *client) groups() groupadmin.Admin { return c.service().Groups() }
