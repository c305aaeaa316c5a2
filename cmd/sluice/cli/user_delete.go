package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/authn"
)

func (e *env) userDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete USER...",
		Aliases: []string{"rm"},
		Short:   "Delete SCRAM users",
		Long:    "Open connections last until they must re-authenticate. The users' ACLs and delegation tokens remain.",
		Example: `  sluice user delete alice                # prompts for confirmation
  sluice user delete alice bob --yes
  sluice user delete alice --dry-run      # preview only`,
		Args:              e.minArgs(1, "a user name"),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			names := slices.Compact(slices.Sorted(slices.Values(args)))
			return e.admin(func(ctx context.Context, c *client) error {
				users, err := describeUsers(ctx, c, names...)
				if err != nil {
					return err
				}
				var what []string
				for i, name := range names {
					if i == len(users) || users[i].Name != name {
						return failf(exitNotFound, "user %q does not exist", name)
					}
					what = append(what, quoteText(name)+": "+users[i].mechanisms())
				}
				if ok, err := e.confirm("delete user", what, yes, dryRun); !ok {
					return err
				}
				return e.deleteUsers(c, users)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) deleteUsers(c *client, users []userRow) error {
	for _, user := range users {
		for _, credential := range user.Credentials {
			mechanism, _ := authn.ScramMechanism(credential.Mechanism)
			req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
			req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user.Name, Mechanism: int8(mechanism)}}
			if err := e.alterUser(c, req, fmt.Sprintf("delete the %s credential of %q", credential.Mechanism, user.Name)); err != nil {
				return err
			}
		}
		e.say("deleted user %s", user.Name)
	}
	return nil
}
