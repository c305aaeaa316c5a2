package xa

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/txn/twophase"
)

// unscopedSchema is the service's schema before the migration.
const unscopedSchema = `
CREATE TABLE accounts (name text PRIMARY KEY, balance bigint NOT NULL);
INSERT INTO accounts VALUES ('alice', 1000), ('bob', 1000);
CREATE TABLE transfers (n bigint PRIMARY KEY, debtor text NOT NULL, creditor text NOT NULL, amount bigint NOT NULL);
CREATE TABLE decisions (token text PRIMARY KEY, commit boolean NOT NULL);`

func newCluster(t *testing.T, pg *postgres, service string) *world {
	o := cluster.Options{Overrides: append([]string{"sluice.http.listeners="}, options.Overrides...)}
	return newWorld(t, pg, service, cluster.Start(t, o))
}

func (r *run) exec(format string, args ...any) {
	r.t.Helper()
	r.query(r.name, func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, fmt.Sprintf(format, args...))
		return err
	})
}

// finish runs the service to its end. It must succeed, or fail with the given message.
func (r *run) finish(failure string, args ...string) {
	r.t.Helper()
	l := r.begin(false, args...)
	if status := l.end(); (status == 0) != (failure == "") || !strings.Contains(l.said.String(), failure) {
		r.t.Fatalf("exit status %d, want failure %q:\n%s", status, failure, l.said)
	}
}

func (r *run) killAfter(step string, args ...string) {
	r.t.Helper()
	l := r.begin(true, args...)
	for at := l.next(); at != step; at = l.next() {
		if at == "" {
			r.t.Fatalf("the service ended before %q:\n%s", step, l.said)
		}
		l.goOn()
	}
	l.signal(syscall.SIGKILL)
	l.end()
}

func (r *run) wantRecords(want ...string) {
	r.t.Helper()
	if got := slices.Sorted(slices.Values(r.records())); !slices.Equal(got, want) {
		r.t.Errorf("records %q, want %q", got, want)
	}
}

// prepareFirst prepares the records of transfer 1.
func (r *run) prepareFirst() twophase.Token {
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.seeds...), kgo.TransactionalID(r.name), kgo.DefaultProduceTopic(r.name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		r.t.Fatal(err)
	}
	defer cl.Close()
	written := errors.Join(cl.BeginTransaction(), cl.ProduceSync(r.t.Context(),
		&kgo.Record{Value: []byte("1 alice -11")}, &kgo.Record{Partition: 1, Value: []byte("1 bob 11")}).FirstErr())
	token, err := r.phases.Prepare(r.t.Context(), cl)
	if err = errors.Join(written, err); err != nil {
		r.t.Fatal(err)
	}
	return token
}

func TestDecisionScope(t *testing.T) {
	pg, service := startPostgres(t), buildTransfer(t)

	t.Run("two clusters share a database", func(t *testing.T) {
		newRun(newCluster(t, pg, service), 1).finish("", "-transfers=1")
		r := newRun(newCluster(t, pg, service), 1)
		r.killAfter("prepared")
		r.finish("", "-transfers=2")
		r.wantRecords("2 alice 12", "2 bob -12")
	})

	t.Run("migration keeps decisions in doubt", func(t *testing.T) {
		w := newCluster(t, pg, service)
		for seed := uint64(4); seed < 8; seed++ {
			r, decided := newRun(w, seed), seed < 6
			token := r.prepareFirst()
			r.exec(unscopedSchema)
			const row = `INSERT INTO transfers VALUES (1, 'alice', 'bob', 11);`
			if r.prepare {
				r.exec(`BEGIN;`+row+`PREPARE TRANSACTION '%s/%s'`, r.name, token)
			} else if decided {
				r.exec(row)
			}
			if decided {
				r.exec(`INSERT INTO decisions VALUES ('%s', true)`, token)
			}
			r.killAfter("recovery found it")
			r.finish("")
			r.check()
			if err := r.phases.Complete(t.Context(), r.name, token, decided); err != nil {
				t.Errorf("decision %v was not applied: %v", decided, err)
			}
			r.query(r.name, func(ctx context.Context, c *pgx.Conn) error {
				if _, err := c.Exec(ctx, `INSERT INTO decisions VALUES ('9:9', true)`); err == nil {
					t.Error("a service can still record an unscoped decision")
				}
				return nil
			})
		}
	})

	t.Run("migration ignores rows of another cluster", func(t *testing.T) {
		r := newRun(newCluster(t, pg, service), 9)
		r.exec(unscopedSchema + `INSERT INTO decisions SELECT '0:' || n, true FROM generate_series(0, 20) n`)
		r.killAfter("prepared")
		r.finish("")
		r.check()
	})

	t.Run("restored cluster", func(t *testing.T) {
		r := newRun(newCluster(t, pg, service), 11)
		b, backup := r.brokers[0], t.TempDir()
		replace := func(to, from string) {
			if err := errors.Join(b.Stop(), os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
				t.Fatal(err)
			}
			b.Restart()
		}
		r.finish("", "-transfers=1")
		replace(backup, b.DataDir())
		r.finish("", "-transfers=9")
		replace(b.DataDir(), backup)
		r.killAfter("written", "-transfers=10")
		r.finish("restored from a backup", "-transfers=10")
		r.finish("", "-transfers=10", "-id=after-restore")
		r.wantRecords("1 alice -11", "1 bob 11", "10 alice 13", "10 bob -13")
	})

	t.Run("long id with quotes", func(t *testing.T) {
		r, id := newRun(newCluster(t, pg, service), 12), `-id=o'brien\`+strings.Repeat("x", 300)
		r.killAfter("decided", id)
		r.finish("", id)
		r.check()
	})

	t.Run("prepared in another database", func(t *testing.T) {
		r := newRun(newCluster(t, pg, service), 14)
		r.exec(`CREATE DATABASE other`)
		r.exec(`BEGIN; PREPARE TRANSACTION '%s/7:7'`, r.name)
		r.finish("", "-postgres="+pg.dsn("public")+" dbname=other")
		r.exec(`ROLLBACK PREPARED '%s/7:7'`, r.name)
	})

	t.Run("server settings", func(t *testing.T) {
		r := newRun(newCluster(t, pg, service), 16)
		r.exec(`CHECKPOINT`)
		pg.kill()
		pg.settings = []string{"-c", "max_prepared_transactions=0", "-c", "synchronous_commit=off", "-c", "wal_writer_delay=10s"}
		pg.start()
		r.finish("max_prepared_transactions")
		r.finish("", "-prepare=false")
		pg.kill() // loses asynchronous commits
		pg.start()
		r.check()
	})
}
