package twophase_test

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/txn/twophase"
)

// decide says whether a transaction is committed. Whoever comes first with its token decides, and the database's
// primary key sees to it that there is one decision.
func decide(ctx context.Context, db *sql.DB, cluster, id string, token twophase.Token) (commit bool, err error) {
	_, err = db.ExecContext(ctx, `INSERT INTO kafka_commits (cluster_id, transactional_id, token, commit)
		VALUES ($1, $2, $3, false) ON CONFLICT DO NOTHING`, cluster, id, token.String())
	if err == nil {
		err = db.QueryRowContext(ctx, `SELECT commit FROM kafka_commits WHERE (cluster_id, transactional_id, token) = ($1, $2, $3)`,
			cluster, id, token.String()).Scan(&commit)
	}
	return commit, err
}

// An order goes into a table and a topic, or into neither, whatever crashes when.
func Example() {
	must := func(err error) {
		if err != nil {
			panic(err) // a service begins again here, with Recover
		}
	}
	ctx, brokers := context.Background(), kgo.SeedBrokers("localhost:9092")
	db, err := sql.Open("pgx", "postgres://localhost/shop") // docs/develop/transactions.md defines kafka_commits
	must(err)
	phases, err := twophase.New(brokers)
	must(err)
	defer phases.Close()
	cluster, err := phases.ClusterID(ctx)
	must(err)

	// What the life before left open is ended as the database says.
	left, err := phases.Recover(ctx, "orders-1")
	must(err)
	if left != nil {
		commit, err := decide(ctx, db, cluster, left.ID, left.Token)
		must(err)
		must(left.End(ctx, commit && left.Prepared))
	}

	producer, err := kgo.NewClient(brokers, kgo.TransactionalID("orders-1"), kgo.DefaultProduceTopic("orders"))
	must(err)
	must(producer.BeginTransaction())
	must(producer.ProduceSync(ctx, kgo.StringRecord("a chair")).FirstErr())
	token, err := phases.Prepare(ctx, producer)
	must(err)

	// From here on the database decides: the token is committed with the order.
	tx, err := db.BeginTx(ctx, nil)
	must(err)
	_, err = tx.ExecContext(ctx, `INSERT INTO orders (what) VALUES ('a chair')`)
	must(err)
	_, err = tx.ExecContext(ctx, `INSERT INTO kafka_commits (cluster_id, transactional_id, token, commit) VALUES ($1, $2, $3, true)`,
		cluster, "orders-1", token.String())
	must(err)
	must(tx.Commit())
	must(producer.EndTransaction(ctx, kgo.TryCommit))
}

// An operator ends the prepared transactions of a service that will not start again.
func ExampleClient_List() {
	must := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	db, err := sql.Open("pgx", "postgres://localhost/shop")
	must(err)
	phases, err := twophase.New(kgo.SeedBrokers("localhost:9092"))
	must(err)
	defer phases.Close()
	cluster, err := phases.ClusterID(ctx)
	must(err)

	waiting, err := phases.List(ctx, twophase.StatePrepared)
	must(err)
	for _, t := range waiting {
		commit, err := decide(ctx, db, cluster, t.ID, t.Token)
		must(err)
		must(phases.Complete(ctx, t.ID, t.Token, commit))
	}
}

func ExampleParseToken() {
	token, err := twophase.ParseToken("1000:3")
	fmt.Println(token.ProducerID, token.Epoch, token.String(), err)
	// Output: 1000 3 1000:3 <nil>
}
