package smoke

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

func TestMainJob(t *testing.T) {
	s := site.Start(t, 3)
	s.Sluice("topic create orders -p 1 -r 3 -c index.keys=key")
	s.Produce("orders", 0, 100)

	client := s.Connect(kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	write := func(value string) {
		s.Must(client.ProduceSync(t.Context(), kgo.KeyStringRecord("order", value)).FirstErr())
	}

	// The leader dies in the middle of a transaction.
	s.Must(client.BeginTransaction())
	write("100")
	killed := s.Leader("orders")
	killed.Kill()
	write("101")
	s.Must(client.EndTransaction(t.Context(), kgo.TryCommit))

	s.Must(client.BeginTransaction())
	write("aborted")
	s.Must(client.EndTransaction(t.Context(), kgo.TryAbort))
	s.Produce("orders", 102, 200)

	killed.Restart()
	s.Healthy()

	committed := "^" + strings.Join(site.Numbers(0, 200), "\n") + "\n$"
	s.Await(committed, "consume -q -e --read-committed orders") // The last marker is written after EndTransaction returns.

	if got := s.Sluice("get orders order"); got != "101\n" {
		t.Errorf("the lookup returned %q, want the last committed value, 101", got)
	}
}
