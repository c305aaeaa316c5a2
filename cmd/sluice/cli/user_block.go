package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

func (e *env) userBlockCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "block USER",
		Short: "End all access of a user at once",
		Long: `The name can be that of any kind of login, and must be exact. Its connections, sessions and delegation tokens stop,
and so does the work that runs as this user. The command lists that first, and then asks for confirmation.
It needs an authorizer. See "sluice docs security/revocation".`,
		Example: `  sluice user block carol --dry-run       # preview only
  sluice user block carol --yes
  sluice user list --blocked`,
		Args:              e.exactArgs(1, "a user name"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				user, err := access.PlanBlock(ctx, c.service(), args[0])
				if err != nil {
					return err
				}
				if len(user.Matches) > 0 {
					e.say("the name %s matches %s", user.Name, strings.Join(user.Matches, ", "))
				}
				for _, warning := range user.Warnings {
					e.warn("%s", warning)
				}

				// A block is reversible, so it needs a confirmation only if it stops something that others may use.
				previews := dryRun || (!yes && len(user.Stops) > 0)
				if previews { // These denials are the purpose, so they are no warnings.
					d := access.WouldDeny(ctx, c.service(), []acl.Binding{user.Binding()}, nil)
					for _, line := range slices.Concat(d.Warnings, d.Notes) {
						e.say("%s", line)
					}
				}
				for _, work := range user.Stops {
					e.warn("this stops %s", work)
				}
				if previews {
					if ok, err := e.confirmWith("", "block user", []string{quoteText(user.Name)}, yes, dryRun); !ok {
						return err
					}
				}
				if err = e.timed(func(ctx context.Context) error { return access.Block(ctx, c.service(), args[0]) }); err == nil {
					e.say("blocked user %s", user.Name)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) userUnblockCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "unblock USER",
		Short: "Give a blocked user's access, tokens and work back",
		Example: `  sluice user list --blocked
  sluice user unblock carol
  sluice user unblock User:CN=carol`,
		Args:              e.exactArgs(1, "a user name"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				user, err := access.Unblock(ctx, c.service(), args[0], false)
				if err != nil {
					return err
				}
				e.say("unblocked user %s", user.Name)
				for _, warning := range user.Warnings {
					e.warn("%s", warning)
				}
				return nil
			})
		},
	}
}

func (e *env) listBlocked(ctx context.Context, c *client, form string) error {
	users, err := access.Blocked(ctx, c.service())
	if err != nil {
		return err
	}
	name := func(u access.BlockedUser) string { return u.Name }
	columns := []column[access.BlockedUser]{{head: "USER", cell: name}}
	if slices.ContainsFunc(users, func(u access.BlockedUser) bool { return u.Mirror != "" }) {
		columns = append(columns, column[access.BlockedUser]{head: "MIRROR", cell: func(u access.BlockedUser) string { return cmp.Or(u.Mirror, "-") }})
	}
	return show(e, form, listing[access.BlockedUser]{name: name, columns: columns}, users)
}
