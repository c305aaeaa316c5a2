package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
	"github.com/sluicelog/sluice/txn/twophase"
)

const stateOngoing = "Ongoing"

func transactionList(r *request) (*page, error) {
	p := &page{Title: "Transactions", Live: true, Subtitle: "An open transaction blocks read_committed consumers of its partitions."}
	p.Toolbar = r.searchBox("Filter transactional IDs", field{Name: "idle", Label: "Show idle IDs", Type: checkbox})
	states := []string{stateOngoing, twophase.StatePrepared, "PrepareCommit", "PrepareAbort"}
	if r.has("idle") {
		states = nil
	}
	all, err := txns.List(r.ctx, r.client, states...)
	if err != nil && len(all) == 0 {
		return p, err
	} else if err != nil {
		p.add(notice{warn, "Transactions may be missing.", errorText(err)})
	}
	all = slices.DeleteFunc(all, func(t twophase.Transaction) bool { return !r.matches(t.ID) })
	slices.SortStableFunc(all, func(a, b twophase.Transaction) int {
		return cmp.Compare(cmp.Or(a.StartedMs, math.MaxInt64), cmp.Or(b.StartedMs, math.MaxInt64))
	})
	t := newTable("", "Transactional ID", "State", "Age", "Timeout", "Producer ID", "Epoch", "Partitions", "")
	t.Empty = r.nothing("No open transactions", "Open and prepared transactions are listed here, oldest first.")
	for _, txn := range paginate(r, t, all) {
		state, timeout := badge{txn.State, neutral}, duration(int64(txn.TimeoutMs))
		abort := to("Abort", address("/transactions/end", "id", txn.ID)).as(danger)
		var actions []link
		switch txn.State {
		case stateOngoing:
			state.Tone, actions = info, r.changes(abort)
		case twophase.StatePrepared:
			state.Tone, actions = warn, r.changes(to("Commit", abort.URL+"&commit=on"), abort)
		}
		if txn.State == twophase.StatePrepared || txn.TimeoutMs == math.MaxInt32 {
			timeout = "none"
		}
		t.add(long(txn.ID), badged(state), number(r.since(txn.StartedMs)), number(timeout), number(digits(txn.Token.ProducerID)),
			number(digits(txn.Token.Epoch)), long(wording.SomeOf(txn.Partitions)), actionCell(actions))
	}
	return p.add(t), nil
}

func (r *request) since(ms int64) string {
	if ms <= 0 {
		return absent
	}
	return duration(r.now.UnixMilli() - ms)
}

func endTransaction(r *request) (*dialog, error) {
	d := &dialog{title: "Abort transaction", about: r.get("id"), back: to("Transactions", "/transactions")}
	c := &change{warning: "This discards the transaction's records and fences its producer.", done: "Aborted the transaction."}
	commit := r.has("commit")
	if commit {
		d.title = "Commit transaction"
		c.warning, c.done = "This makes the transaction's records visible permanently.", "Committed the transaction."
	}
	d.plan = func() (*change, error) {
		txn, err := txns.PlanEnd(r.ctx, r.client, r.get("id"), commit)
		if err != nil {
			return nil, err
		}
		if txn.Prepared() {
			c.warning += " The transaction is prepared: choose the same outcome as the other participant, or the two will disagree."
		}

		c.apply = func() error { return txn.Apply(r.ctx, r.client) }
		c.effect = []block{stats{
			{Label: "State", Value: txn.State}, {Label: "Age", Value: r.since(txn.StartedMs)}, {Label: "Token", Value: txn.Token.String()},
			{Label: "Partitions", Value: count(len(txn.Partitions)), Note: wording.SomeOf(txn.Partitions)},
		}}
		return c, unchanged(r, c, "transaction", fmt.Sprint(txn.State, txn.Token, txn.StartedMs))
	}
	return d, nil
}
