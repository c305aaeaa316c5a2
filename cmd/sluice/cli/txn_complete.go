package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
)

func (e *env) txnCompleteCommand() *cobra.Command {
	var text string
	var commit, abort bool
	cmd := &cobra.Command{
		Use:   "complete ID",
		Short: "Commit or abort a prepared transaction by its token",
		Long: `Runs the second phase of two-phase commit when the producer is no longer running. The command is safe to retry.
Exits with 4 if the transaction completed with the opposite outcome, or if --commit is given and it is not prepared.
Exits with 3 if the transaction is unknown or has expired.`,
		Example: `  sluice txn complete transfers --token 1000:3 --commit
  sluice txn complete transfers --token 1000:3 --abort
  sluice txn complete transfers --token "$token" --commit -q || echo "commit not confirmed"`,
		Args:              e.oneTxn,
		ValidArgsFunction: e.completeTxns,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if commit == abort {
				return usagef("specify exactly one of --commit and --abort")
			}
			token, err := parseToken(text)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return e.ended(args[0], token, commit, txns.Complete(ctx, c.service(), args[0], token, commit))
			})
		},
	}
	tokenFlag(cmd, &text, "")
	cmd.Flags().BoolVar(&commit, "commit", false, "commit the transaction")
	cmd.Flags().BoolVar(&abort, "abort", false, "abort the transaction")
	return cmd
}
