package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
	"github.com/sluicelog/sluice/txn/twophase"
)

func (e *env) txnPrepareCommand() *cobra.Command {
	var form, token string
	cmd := &cobra.Command{
		Use:   "prepare ID",
		Short: "Prepare a transaction for two-phase commit and print its token",
		Long: `Runs the first phase of two-phase commit. Flush the producer first. A prepared transaction does not time out, and
a new producer does not abort it. Finish it with the producer's own commit or abort, or with "sluice txn complete".
Requires transaction.two.phase.commit.enable=true on the brokers.`,
		Example: `  sluice txn prepare transfers
  token=$(sluice txn prepare transfers)
  sluice txn prepare transfers --token 1000:3    # only if the token matches`,
		Args:              e.oneTxn,
		ValidArgsFunction: e.completeTxns,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				open, err := txns.Current(ctx, c.service(), args[0])
				if err != nil {
					return err
				}
				if token != "" {
					if open.Token, err = parseToken(token); err != nil {
						return err
					}
				}
				if err := txns.Prepare(ctx, c.service(), open); err != nil {
					return err
				}
				found, err := txns.Describe(ctx, c.service(), open.ID)
				if err != nil {
					return err
				}
				return show(e, form, listing[twophase.Transaction]{
					name: func(t twophase.Transaction) string { return t.Token.String() }, single: true, text: e.txnText,
				}, found)
			})
		},
	}
	outputFlag(cmd, &form, formName)
	tokenFlag(cmd, &token, " (default: the open transaction)")
	return cmd
}
