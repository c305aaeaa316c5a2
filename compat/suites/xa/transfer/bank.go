package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/sluicelog/sluice/txn/twophase"
)

// transfer is money on its way from one account to another.
type transfer struct {
	n, amount int
	from, to  string
}

func transferOf(n int) transfer {
	t := transfer{n: n, amount: 10 + n%7, from: "alice", to: "bob"}
	if n%2 == 0 {
		t.from, t.to = t.to, t.from
	}
	return t
}

// bank is the side of Postgres.
type bank struct {
	pool     *pgxpool.Pool
	database string
	scope
}

// schema holds the business rows. It changes no existing row, because a prepared transaction may hold its lock until
// recovery. The advisory lock serializes services that start together.
const schema = `
SELECT pg_advisory_xact_lock(hashtext('transfer schema'));
CREATE TABLE IF NOT EXISTS accounts (name text PRIMARY KEY, balance bigint NOT NULL);
INSERT INTO accounts SELECT * FROM (VALUES ('alice', 1000), ('bob', 1000)) AS first WHERE NOT EXISTS (SELECT FROM accounts);
CREATE TABLE IF NOT EXISTS transfers (n bigint PRIMARY KEY, debtor text NOT NULL, creditor text NOT NULL, amount bigint NOT NULL);
`

func openBank(ctx context.Context, dsn, id string, prepare bool) (*bank, error) {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	config.AfterConnect = func(ctx context.Context, c *pgx.Conn) error { // a decision must be durable before it is used
		_, err := c.Exec(ctx, `SELECT set_config('synchronous_commit', 'on', false)
			WHERE current_setting('synchronous_commit') IN ('off', 'local')`)
		return err
	}
	b := &bank{scope: scope{id: id}}
	if b.pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
		return nil, err
	}
	var slots int
	err = b.pool.QueryRow(ctx, `SELECT current_database(), current_setting('max_prepared_transactions')::int`).Scan(&b.database, &slots)
	if err == nil && prepare && slots == 0 {
		err = errors.New("-prepare needs max_prepared_transactions above 0 in postgresql.conf")
	}
	if err == nil {
		_, err = b.pool.Exec(ctx, schema+migration) // one transaction
	}
	if err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

func (b *bank) close() { b.pool.Close() }

// made tells whether a transfer was made before.
func (b *bank) made(ctx context.Context, n int) (made bool, err error) {
	err = b.pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM transfers WHERE n = $1)`, n).Scan(&made)
	return made, err
}

// errReplaced tells that another instance has made this transfer, or has decided about it.
var errReplaced = errors.New("another instance has taken over")

// refused finds errReplaced in the word of Postgres: a primary key is taken.
func refused(err error) error {
	var known *pgconn.PgError
	const uniqueViolation = "23505"
	if errors.As(err, &known) && known.Code == uniqueViolation {
		return fmt.Errorf("%w: %w", errReplaced, err)
	}
	return err
}

// write makes the business rows.
func (t transfer) write(ctx context.Context, tx pgx.Tx) error {
	for name, change := range map[string]int{t.from: -t.amount, t.to: t.amount} {
		if _, err := tx.Exec(ctx, `UPDATE accounts SET balance = balance + $1 WHERE name = $2`, change, name); err != nil {
			return err
		}
	}
	_, err := tx.Exec(ctx, `INSERT INTO transfers VALUES ($1, $2, $3, $4)`, t.n, t.from, t.to, t.amount)
	return err
}

// commit writes the rows and the decision in one transaction.
func (b *bank) commit(ctx context.Context, t transfer, token twophase.Token) error {
	return refused(pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		if err := t.write(ctx, tx); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, insertDecision, b.cluster, b.id, token.String(), true)
		return err
	}))
}

// prefix starts the names of this scope's prepared transactions; the token follows. All databases of a server share
// these names, which must be shorter than 200 bytes.
func (b *bank) prefix() string {
	sum := sha256.Sum256([]byte(b.database + "\x00" + b.id))
	return fmt.Sprintf("%x/%s/", sum[:16], b.cluster)
}

// literal quotes a string for the statements that take no parameters.
func literal(s string) string {
	return `E'` + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(s) + `'`
}

// prepare writes the rows and leaves them prepared.
func (b *bank) prepare(ctx context.Context, t transfer, token twophase.Token) error {
	return refused(pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		if err := t.write(ctx, tx); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `PREPARE TRANSACTION `+literal(b.prefix()+token.String()))
		return err
	})) // the COMMIT behind it finds nothing open
}

// complete ends a prepared transaction. One that is not there was ended by who recovered.
func (b *bank) complete(ctx context.Context, name string, commit bool) error {
	verb := "ROLLBACK"
	if commit {
		verb = "COMMIT"
	}
	_, err := b.pool.Exec(ctx, verb+` PREPARED `+literal(name))
	var known *pgconn.PgError
	const undefinedObject = "42704"
	if errors.As(err, &known) && known.Code == undefinedObject {
		return nil
	}
	return err
}

// recover ends the transactions that were left prepared.
func (b *bank) recover(ctx context.Context) error {
	if err := b.recoverScope(ctx, scope{}, b.id+"/"); err != nil { // prepared before the migration
		return err
	}
	return b.recoverScope(ctx, b.scope, b.prefix())
}

func (b *bank) recoverScope(ctx context.Context, in scope, prefix string) error {
	rows, err := b.pool.Query(ctx, `SELECT gid FROM pg_prepared_xacts WHERE database = current_database() AND starts_with(gid, $1)`, prefix)
	if err != nil {
		return err
	}
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	for _, name := range names {
		token, err := twophase.ParseToken(strings.TrimPrefix(name, prefix))
		if err != nil {
			continue // another service's id starts with ours
		}
		commit, err := b.decide(ctx, in, token, false)
		if err != nil {
			return err
		}
		if err := b.complete(ctx, name, commit); err != nil {
			return err
		}
	}
	return nil
}
