package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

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
			return e.txns(func(ctx context.Context, t *twophase.Client) error {
				open, err := openTxn(ctx, t, args[0])
				if err != nil {
					return err
				}
				if token != "" {
					if open.Token, err = parseToken(token); err != nil {
						return err
					}
				}
				if err := t.PrepareToken(ctx, open.ID, open.Token); err != nil {
					return prepareFault(open, err)
				}
				found, err := describeTxns(ctx, t, open.ID)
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

func prepareFault(t twophase.Transaction, err error) error {
	switch {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return failf(exitDenied, "two-phase commit is disabled; "+
			"start the brokers with transaction.two.phase.commit.enable=true")
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerIDMapping), errors.Is(err, kerr.InvalidTxnState):
		return failf(exitConflict, "transaction %s of %q is not open", t.Token, t.ID)
	case errors.Is(err, kerr.TransactionAbortable):
		return failf(exitConflict, "the previous transaction of %q had the same token %s, because the client does "+
			"not bump its producer epoch; abort this transaction, and reinitialize the producer before each "+
			"two-phase transaction", t.ID, t.Token)
	}
	return err
}
