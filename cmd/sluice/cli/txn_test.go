package cli

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestTxn runs the verbs on transactions of a living producer.
func TestTxn(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "transaction.two.phase.commit.enable=true")
		f.now = func() time.Time { return time.Unix(0, 0) } // no time has passed
		f.ok("", "topic", "create", "orders")
		f.begin("payments")
		cl := f.begin("transfers")
		f.script("txn")
		// Its own commit is the second phase as well.
		if err := cl.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
			t.Fatal(err)
		}
		want := f.expand("transfers: CompleteAbort, token $transfers:1, timeout 10m0s\n$transfers:0 was aborted\n")
		if got := f.ok("", "txn", "describe", "transfers"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// TestTxnNotAllowed: without the setting nothing is prepared, and what hangs can be aborted.
func TestTxnNotAllowed(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.now = func() time.Time { return time.Unix(0, 0) }
		f.ok("", "topic", "create", "orders")
		f.begin("transfers")
		f.script("txn_off")
	})
}

// begin opens a transaction with a record in it. Scripts call its producer id $ID.
func (f *fixture) begin(id string) *kgo.Client {
	f.t.Helper()
	cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.TransactionalID(id), kgo.DefaultProduceTopic("orders"),
		kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(cl.Close)
	if err := cl.BeginTransaction(); err != nil {
		f.t.Fatal(err)
	}
	if err := cl.ProduceSync(f.t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
		f.t.Fatal(err)
	}

	producer, _, err := cl.ProducerID(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	f.names = append(f.names, [2]string{"$" + id, strconv.FormatInt(producer, 10)})
	return cl
}
