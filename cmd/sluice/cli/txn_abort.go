package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
)

func (e *env) txnAbortCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "abort ID",
		Short: "Abort the open or prepared transaction of a transactional id",
		Long: `Use this command for a hanging transaction that blocks read_committed consumers. The producer is fenced.
Before you abort a prepared transaction, check that no other participant, such as a database, has committed it.`,
		Example: `  sluice txn abort transfers                 # prompts for confirmation
  sluice txn abort transfers --yes
  sluice txn abort transfers --dry-run       # preview only`,
		Args:              e.oneTxn,
		ValidArgsFunction: e.completeTxns,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				open, err := txns.PlanEnd(ctx, c.service(), args[0], false)
				if err != nil {
					return err
				}
				what := fmt.Sprintf("%s: %s, open for %s", quoteText(open.ID), count(int64(len(open.Partitions)), "partition"),
					e.since(open.StartedMs))
				if open.Prepared() {
					what += "; PREPARED, another participant may already have committed"
				}
				if ok, err := e.confirm("abort transaction", []string{what}, yes, dryRun); !ok {
					return err
				}
				ctx, cancel := context.WithTimeout(e.ctx, e.timeout) // the question may have taken long
				defer cancel()
				return e.ended(open.ID, open.Token, false, open.Apply(ctx, c.service()))
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}
