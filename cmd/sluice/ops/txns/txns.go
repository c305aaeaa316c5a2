package txns

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/txn/twophase"
)

// with runs an attempt on a client with the protocol versions of two-phase commit.
func with(ctx context.Context, c *ops.Client, attempt func(*twophase.Client) error) error {
	return retry.Do(ctx, func() error {
		t, err := twophase.New(c.Options...)
		if err != nil {
			return err
		}
		defer t.Close()
		return attempt(t)
	})
}

// List returns the transactional ids in the given states, or all. With an error, it returns those of the brokers that responded.
func List(ctx context.Context, c *ops.Client, states ...string) ([]twophase.Transaction, error) {
	return retry.List(ctx, func(ctx context.Context) (found []twophase.Transaction, err error) {
		err = with(ctx, c, func(t *twophase.Client) (err error) {
			found, err = t.List(ctx, states...)
			return err
		})
		return found, err
	}, func(listing context.Context) ([]twophase.Transaction, error) {
		filter := slices.Clone(states)
		if i := slices.Index(filter, twophase.StatePrepared); i >= 0 {
			filter[i] = "Ongoing"
		}
		listed, incomplete := coverage.TransactionalIDs(listing, c.Retrying().Client, filter...)
		found, err := Describe(ctx, c, listed...)
		return slices.DeleteFunc(found, func(t twophase.Transaction) bool { return len(states) > 0 && !slices.Contains(states, t.State) }),
			cmp.Or(err, incomplete)
	})
}

// Describe returns transactional ids. A missing id is an error.
func Describe(ctx context.Context, c *ops.Client, ids ...string) (found []twophase.Transaction, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	err = with(ctx, c, func(t *twophase.Client) (err error) {
		if found, err = t.Describe(ctx, ids...); !errors.Is(err, kerr.TransactionalIDNotFound) {
			return err
		}
		all, _ := c.Admin.ListTransactions(ctx, nil, nil) // Without the list there is no suggestion.
		for _, id := range ids {
			if _, err := t.Describe(ctx, id); errors.Is(err, kerr.TransactionalIDNotFound) {
				return ops.Codef(ops.NotFound, kerr.TransactionalIDNotFound, "transactional id %q does not exist%s", id,
					cmp.Or(wording.Suggest(id, all.TransactionalIDs()), c.Style.Advice(ops.NoTransactionalID, id)))
			}
		}
		return err
	})
	return found, err
}

// Current returns the open transaction of an id. It is an error if there is none.
func Current(ctx context.Context, c *ops.Client, id string) (twophase.Transaction, error) {
	found, err := Describe(ctx, c, id)
	if err != nil {
		return twophase.Transaction{}, err
	}
	if s := found[0].State; s != "Ongoing" && s != twophase.StatePrepared {
		return found[0], ops.Errorf(ops.Conflict, "%q has no open transaction", id)
	}
	return found[0], nil
}

// Ending is the plan to commit or abort the open transaction of an id.
type Ending struct {
	twophase.Transaction
	commit bool
}

// PlanEnd rejects the commit of a transaction that is not prepared.
func PlanEnd(ctx context.Context, c *ops.Client, id string, commit bool) (Ending, error) {
	open, err := Current(ctx, c, id)
	end := Ending{Transaction: open, commit: commit}
	if err == nil && commit && !end.Prepared() {
		err = explainEnd(c, id, open.Token, commit, twophase.ErrNotPrepared)
	}
	return end, err
}

// Prepared reports whether another participant may already have decided the outcome.
func (e Ending) Prepared() bool { return e.State == twophase.StatePrepared }

// Apply ends the transaction of the plan. An abort fences its producer.
func (e Ending) Apply(ctx context.Context, c *ops.Client) error {
	if e.commit {
		return Complete(ctx, c, e.ID, e.Token, true)
	}
	return explainEnd(c, e.ID, e.Token, false, with(ctx, c, func(t *twophase.Client) error { return t.Abort(ctx, e.Transaction) }))
}

// Prepare runs the first phase of two-phase commit.
func Prepare(ctx context.Context, c *ops.Client, open twophase.Transaction) error {
	return explainPrepare(open, with(ctx, c, func(t *twophase.Client) error { return t.PrepareToken(ctx, open.ID, open.Token) }))
}

// Complete runs the second phase of two-phase commit.
func Complete(ctx context.Context, c *ops.Client, id string, token twophase.Token, commit bool) error {
	if _, err := Describe(ctx, c, id); err != nil {
		return err
	}
	return explainEnd(c, id, token, commit, with(ctx, c, func(t *twophase.Client) error { return t.Complete(ctx, id, token, commit) }))
}

func explainPrepare(t twophase.Transaction, err error) error {
	switch {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return ops.Errorf(ops.Denied, "two-phase commit is disabled; "+
			"start the brokers with transaction.two.phase.commit.enable=true")
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerIDMapping), errors.Is(err, kerr.InvalidTxnState):
		return ops.Errorf(ops.Conflict, "transaction %s of %q is not open", t.Token, t.ID)
	case errors.Is(err, kerr.TransactionAbortable):
		return ops.Errorf(ops.Conflict, "the previous transaction of %q had the same token %s, because the client does "+
			"not bump its producer epoch; abort this transaction, and reinitialize the producer before each "+
			"two-phase transaction", t.ID, t.Token)
	}
	return err
}

func explainEnd(c *ops.Client, id string, token twophase.Token, commit bool, err error) error {
	done := twophase.OutcomeOf(token, commit).Outcome
	switch {
	case errors.Is(err, twophase.ErrNotPrepared):
		return ops.Errorf(ops.Conflict, "transaction %s of %q is not prepared; only its producer can commit it", token, id)
	case errors.Is(err, kerr.InvalidTxnState):
		return ops.Errorf(ops.Conflict, "transaction %s of %q cannot be %s: it already completed with the opposite outcome", token, id, done)
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerIDMapping):
		return ops.Errorf(ops.NotFound, "transaction %s of %q is unknown or has expired%s", token, id,
			c.Style.Advice(ops.NoTransaction, id))
	}
	return err
}
