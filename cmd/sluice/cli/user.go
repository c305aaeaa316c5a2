package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
)

func (e *env) userCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Manage SCRAM users, and block any user",
		Example: `  sluice user create alice
  sluice user list
  sluice user block carol
  sluice user delete alice`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.userCreateCommand(), e.userPasswordCommand(), e.userListCommand(), e.userDeleteCommand(), e.userBlockCommand(), e.userUnblockCommand())
	return cmd
}

func (e *env) userListCommand() *cobra.Command {
	var form string
	var blocked bool
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List SCRAM users and their mechanisms",
		Example: `  sluice user list
  sluice user list -o name
  sluice user list -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				if blocked {
					return e.listBlocked(ctx, c, form)
				}
				users, err := access.Users(ctx, c.service())
				if err != nil {
					return err
				}
				name := func(u access.User) string { return u.Name }
				return show(e, form, listing[access.User]{name: name, columns: []column[access.User]{
					{head: "USER", cell: name}, {head: "MECHANISMS", cell: access.User.Mechanisms},
				}}, users)
			})
		},
	}
	cmd.Flags().BoolVar(&blocked, "blocked", false, "list the blocked users instead, of any kind of login")
	outputFlag(cmd, &form, formTable)
	return cmd
}
