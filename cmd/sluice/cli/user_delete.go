package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
)

func (e *env) userDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete USER...",
		Aliases: []string{"rm"},
		Short:   "Delete SCRAM users",
		Long: `The users' sessions end, and their delegation tokens are deleted. Their ACLs remain.
The views, acked retention, dead letters and mirrors that run as these users stop; the command lists them first.`,
		Example: `  sluice user delete alice                # prompts for confirmation
  sluice user delete alice bob --yes
  sluice user delete alice --dry-run      # preview only`,
		Args:              e.minArgs(1, "a user name"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			names := slices.Compact(slices.Sorted(slices.Values(args)))
			return e.admin(func(ctx context.Context, c *client) error {
				users, missing := access.FindUsers(ctx, c.service(), names...)
				if len(users) == 0 {
					return missing
				}
				var what []string
				for _, user := range users {
					what = append(what, quoteText(user.Name)+": "+user.Mechanisms())
				}
				e.warnOfStops(ctx, c, nil, names)
				if ok, err := e.confirm("delete user", what, yes, dryRun); !ok {
					return errors.Join(err, missing)
				}
				return errors.Join(missing, e.deleteUsers(c, users))
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) deleteUsers(c *client, users []access.User) error {
	for _, user := range users {
		if err := e.timed(func(ctx context.Context) error { return access.DeleteUser(ctx, c.service(), user) }); err != nil {
			return err
		}
		e.say("deleted user %s", user.Name)
	}
	return nil
}
