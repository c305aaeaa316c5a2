package cli

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
	"github.com/sluicelog/sluice/txn/twophase"
)

// txnStates are the states of a transactional id, Prepared being ours.
var txnStates = []string{
	"Empty", "Ongoing", twophase.StatePrepared, "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
}

func (e *env) txnListCommand() *cobra.Command {
	var form string
	var states []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List transactional ids",
		Example: `  sluice txn list
  sluice txn list --state ongoing,prepared       # ids with an open transaction
  sluice txn list --state prepared -o json | jq -r '.[].token'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			for i, s := range states {
				at := slices.IndexFunc(txnStates, func(known string) bool { return strings.EqualFold(known, s) })
				if at < 0 {
					return usagef("invalid --state %q: must be one of %s", s, strings.ToLower(strings.Join(txnStates, ", ")))
				}
				states[i] = txnStates[at]
			}
			return e.admin(func(ctx context.Context, c *client) error {
				rows, err := txns.List(ctx, c.service(), states...)
				if err != nil && len(rows) == 0 {
					return err
				}
				return cmp.Or(show(e, form, e.txnListing(), rows), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringSliceVar(&states, "state", nil, "only ids in these states: ongoing, prepared, ...")
	return cmd
}

func (e *env) txnListing() listing[twophase.Transaction] {
	type txn = twophase.Transaction
	return listing[txn]{
		name: func(t txn) string { return t.ID },
		columns: []column[txn]{
			{head: "ID", cell: func(t txn) string { return t.ID }},
			{head: "STATE", cell: func(t txn) string { return t.State }},
			{head: "TOKEN", cell: func(t txn) string { return t.Token.String() }},
			{head: "OPEN", cell: func(t txn) string { return e.sinceField(t.StartedMs) }},
			{head: "PREPARED", cell: func(t txn) string { return e.sinceField(t.PreparedMs) }},
			{head: "PARTITIONS", cell: func(t txn) string { return strconv.Itoa(len(t.Partitions)) }},
			{head: "TIMEOUT", cell: func(t txn) string { return timeoutText(t.TimeoutMs) }, wide: true},
		},
	}
}
