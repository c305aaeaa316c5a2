package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/txn/twophase"
)

func (e *env) txnCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "Inspect transactions, abort hanging ones and run two-phase commit",
		Example: `  sluice txn list --state prepared
  sluice txn describe transfers
  sluice txn complete transfers --token 1000:3 --commit
  sluice txn abort transfers`,
		Aliases: []string{"txns", "transaction"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.txnListCommand(), e.txnDescribeCommand(), e.txnPrepareCommand(), e.txnCompleteCommand(),
		e.txnAbortCommand())
	return cmd
}

// txns runs fn with a client for transactional ids, as admin does.
func (e *env) txns(fn func(ctx context.Context, t *twophase.Client) error) error {
	return e.admin(func(ctx context.Context, c *client) error {
		t, err := twophase.New(c.opts...)
		if err != nil {
			return err
		}
		defer t.Close()
		return fn(ctx, t)
	})
}

// describeTxns asks for transactional ids by name; one that is not there is an error.
func describeTxns(ctx context.Context, t *twophase.Client, ids ...string) ([]twophase.Transaction, error) {
	found, err := t.Describe(ctx, ids...)
	if !errors.Is(err, kerr.TransactionalIDNotFound) {
		return found, err
	}
	var names []string
	if all, err := t.List(ctx); err == nil {
		for _, a := range all {
			names = append(names, a.ID)
		}
	}
	for _, id := range ids {
		if _, err := t.Describe(ctx, id); err != nil {
			hint := suggest(id, names)
			if hint == "" {
				hint = "; see \"sluice txn list\""
			}
			return nil, failf(exitNotFound, "transactional id %q does not exist%s", id, hint)
		}
	}
	return nil, err
}

// openTxn is the transaction that an id has open; none is an error.
func openTxn(ctx context.Context, t *twophase.Client, id string) (twophase.Transaction, error) {
	found, err := describeTxns(ctx, t, id)
	if err != nil {
		return twophase.Transaction{}, err
	}
	if s := found[0].State; s != "Ongoing" && s != twophase.StatePrepared {
		return found[0], failf(exitConflict, "%q has no open transaction", id)
	}
	return found[0], nil
}

// tokenFlag gives a command its --token.
func tokenFlag(cmd *cobra.Command, token *string, otherwise string) {
	cmd.Flags().StringVar(token, "token", "", "token of the transaction, such as 1000:3"+otherwise)
}

func parseToken(s string) (twophase.Token, error) {
	t, err := twophase.ParseToken(s)
	if err != nil {
		return t, usagef("--token: %w", err)
	}
	return t, nil
}

// since is how long ago something was, for people; "" when it never was.
func (e *env) since(ms int64) string {
	if ms == 0 {
		return ""
	}
	return max(e.now().Sub(time.UnixMilli(ms)), 0).Round(time.Second).String()
}

// oneTxn wants the id of one transaction.
func (e *env) oneTxn(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return usagef("%q requires one transactional id; see %q", cmd.CommandPath(), cmd.CommandPath()+" --help")
	}
	return nil
}

// completeTxns offers the cluster's transactional ids.
func (e *env) completeTxns(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return e.complete(args, func(ctx context.Context, c *client) ([]string, error) {
		all, err := c.adm.ListTransactions(ctx, nil, nil)
		return all.TransactionalIDs(), err
	})
}

// ended says what came of the end of a transaction.
func (e *env) ended(id string, token twophase.Token, commit bool, err error) error {
	done := twophase.OutcomeOf(token, commit).Outcome
	switch {
	case errors.Is(err, twophase.ErrNotPrepared):
		return failf(exitConflict, "transaction %s of %q is not prepared; only its producer can commit it", token, id)
	case errors.Is(err, kerr.InvalidTxnState):
		return failf(exitConflict, "transaction %s of %q cannot be %s: it already completed with the opposite outcome", token, id, done)
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerIDMapping):
		return failf(exitNotFound, "transaction %s of %q is unknown or has expired; "+
			"to list recent outcomes, run: sluice txn describe %s",
			token, id, shellArg(id))
	case err != nil:
		return err
	}
	e.say("transaction %s of %s is %s", token, id, done)
	return nil
}
