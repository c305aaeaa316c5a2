package cli

import (
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/txn/twophase"
)

func (e *env) txnDescribeCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "describe ID...",
		Short: "Show a transactional id's state, partitions and recent outcomes",
		Long: `The coordinator keeps the outcomes of the last 128 two-phase transactions of each transactional id. After a crash,
use them to find out whether the transaction for a token stored in a database was committed.`,
		Example: `  sluice txn describe transfers
  sluice txn describe transfers -o json | jq -r '.outcomes[] | select(.token == "1000:3").outcome'
  sluice txn describe transfers payments`,
		Args:              e.minArgs(1, "a transactional id"),
		ValidArgsFunction: e.completeTxns,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				found, ids, err := forNames(e, args, func(ctx context.Context, some []string) ([]twophase.Transaction, error) {
					return txns.Describe(ctx, c.service(), some...)
				})
				if len(ids) == 0 {
					return err
				}
				return errors.Join(show(e, form, listing[twophase.Transaction]{
					name: func(t twophase.Transaction) string { return t.ID }, single: len(args) == 1, text: e.txnText,
				}, found), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

// txnText shows all that is known, and with wide all outcomes.
func (e *env) txnText(w io.Writer, wide bool, all []twophase.Transaction) {
	for _, t := range all {
		writeTo(w, "%s: %s, token %s, timeout %s\n", t.ID, t.State, t.Token, timeoutText(t.TimeoutMs))
		if len(t.Partitions) > 0 {
			writeTo(w, "writes to: %s\n", strings.Join(t.Partitions, ", "))
		}
		if t.StartedMs > 0 {
			writeTo(w, "open for: %s\n", e.sinceField(t.StartedMs))
		}
		if t.PreparedMs > 0 {
			writeTo(w, "prepared for: %s\n", e.sinceField(t.PreparedMs))
		}
		const shown = 5
		for i, o := range t.Outcomes {
			if i == shown && !wide {
				writeTo(w, "and %d older; use -o wide to show all\n", len(t.Outcomes)-shown)
				break
			}
			writeTo(w, "%s was %s\n", o.Token, o.Outcome)
		}
	}
}

func timeoutText(ms int32) string {
	if ms == math.MaxInt32 {
		return "none"
	}
	return units.Duration(ms, time.Millisecond).String()
}
