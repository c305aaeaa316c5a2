package main

import (
	"context"
	_ "embed" // migrate.sql
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/sluicelog/sluice/txn/twophase"
)

//go:embed migrate.sql
var migration string

// scope is what a token is unique in. The zero scope holds the rows from before the migration.
type scope struct{ cluster, id string }

const (
	insertDecision = `INSERT INTO decisions (cluster_id, transactional_id, token, commit) VALUES ($1, $2, $3, $4)`
	selectDecision = `SELECT commit FROM decisions WHERE (cluster_id, transactional_id, token) = ($1, $2, $3)`
)

// errRestored reports that the cluster has issued a token for the second time.
var errRestored = errors.New("the cluster was restored from a backup; continue with a new transactional id (-id)")

// decide returns the decision for a token, and records commit if there is none yet.
func (b *bank) decide(ctx context.Context, in scope, token twophase.Token, commit bool) (decided bool, err error) {
	_, err = b.pool.Exec(ctx, insertDecision+` ON CONFLICT DO NOTHING`, in.cluster, in.id, token.String(), commit)
	if err == nil {
		err = b.pool.QueryRow(ctx, selectDecision, in.cluster, in.id, token.String()).Scan(&decided)
	}
	return decided, err
}

// checkUnused fails if the token of a transaction that is not prepared yet already has a decision to commit.
func (b *bank) checkUnused(ctx context.Context, token twophase.Token) error {
	var commit bool
	switch err := b.pool.QueryRow(ctx, selectDecision, b.cluster, b.id, token.String()).Scan(&commit); {
	case commit:
		return fmt.Errorf("token %s was committed before: %w", token, errRestored)
	case errors.Is(err, pgx.ErrNoRows):
		return nil
	default:
		return err
	}
}

// adopt copies the unscoped decision of the prepared transaction, if any, into the scope. It does so only the first
// time that a scope is used: a later transaction with the token of an unscoped row is a different transaction.
func (b *bank) adopt(ctx context.Context, prepared *twophase.Token) error {
	return pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		added, err := tx.Exec(ctx, `INSERT INTO decision_scopes VALUES ($1, $2) ON CONFLICT DO NOTHING`, b.cluster, b.id)
		if err != nil || added.RowsAffected() == 0 || prepared == nil {
			return err
		}
		_, err = tx.Exec(ctx, `INSERT INTO decisions (cluster_id, transactional_id, token, commit)
			SELECT $1, $2, token, commit FROM decisions WHERE (cluster_id, transactional_id, token) = ('', '', $3)
			ON CONFLICT DO NOTHING`, b.cluster, b.id, prepared.String())
		return err
	})
}
