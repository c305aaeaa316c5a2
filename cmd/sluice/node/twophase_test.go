package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/txn/twophase"
)

// TestTwoPhasesOfSeveral: a prepared transaction outlives its coordinator; any broker tells of it by HTTP and ends
// it, and the next instance of its producer can as well.
func TestTwoPhasesOfSeveral(t *testing.T) {
	isolated(t, func(t *testing.T) {
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		for i := range files {
			files[i] += "transaction.two.phase.commit.enable=true\n" +
				"transaction.state.log.num.partitions=4\ntransaction.state.log.replication.factor=3\n"
		}
		nodes, logs := fromFiles(t, files)
		defer func() {
			if t.Failed() {
				t.Logf("broker logs:\n%s", logs)
			}
		}()
		replicate(t, nodes)
		seeds := make([]string, len(nodes))
		for i, n := range nodes {
			seeds[i] = n.address()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		phases, err := twophase.New(kafkaDialer(), kgo.SeedBrokers(seeds...))
		if err != nil {
			t.Fatal(err)
		}
		defer phases.Close()
		const ids = 4 // over more than one coordinator
		tokens := make(map[string]twophase.Token)
		for i := range ids {
			id := fmt.Sprint("branch-", i)
			cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(seeds...), kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"),
				kgo.TransactionTimeout(twophase.Forever))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, kgo.StringRecord(id)).FirstErr()); err != nil {
				t.Fatal(err)
			}
			if tokens[id], err = phases.Prepare(ctx, cl); err != nil {
				t.Fatal(err)
			}
		}
		coordinator := kadm.NewClient(client(t, nodes)).FindTxnCoordinators(ctx, "branch-0")["branch-0"].NodeID
		for i, n := range nodes {
			if int32(n.controller.NodeID()) == coordinator {
				stop(t, n)
				nodes[i] = nil
			}
		}
		asked := 0
		for _, n := range nodes {
			if n == nil {
				continue
			}
			var all []twophase.Transaction
			overHTTP(ctx, t, n, "GET", "?state=prepared", "", &all)
			if len(all) != ids-asked {
				t.Errorf("%d transactions are prepared, want %d: %+v", len(all), ids-asked, all)
			}
			id := fmt.Sprint("branch-", asked)
			var out twophase.Outcome
			overHTTP(ctx, t, n, "POST", "/"+id+"/complete", fmt.Sprintf(`{"token":%q,"outcome":"commit"}`, tokens[id]), &out)
			if out != twophase.OutcomeOf(tokens[id], true) {
				t.Errorf("%s: %+v", id, out)
			}
			asked++
		}
		left, err := phases.Recover(ctx, "branch-2")
		if err != nil || left == nil || left.Token != tokens["branch-2"] {
			t.Fatalf("%+v %v, want %v", left, err, tokens["branch-2"])
		}
		for range 2 {
			if err := left.End(ctx, false); err != nil {
				t.Error(err)
			}
		}
		if err := phases.Complete(ctx, "branch-2", left.Token, true); !errors.Is(err, kerr.InvalidTxnState) {
			t.Errorf("commit of what was aborted: %v", err)
		}
		if left, err = phases.Recover(ctx, "branch-2"); left != nil || err != nil {
			t.Errorf("nothing is open: %+v %v", left, err)
		}
		found, err := phases.Describe(ctx, "branch-2", "branch-3")
		if err != nil || len(found) != 2 || found[0].Outcomes[0] != twophase.OutcomeOf(tokens["branch-2"], false) ||
			found[1].State != twophase.StatePrepared {
			t.Errorf("%+v %v", found, err)
		}
	})
}

// overHTTP asks a broker again and again while coordinators are being elected.
func overHTTP(ctx context.Context, t *testing.T, n *Node, method, path, body string, into any) {
	t.Helper()
	c := httpClient()
	last := ""
	for {
		req, err := http.NewRequestWithContext(ctx, method, "http://"+n.HTTPAddrs()[0].String()+"/api/v1/transactions"+path,
			strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := c.Do(req)
		if err != nil {
			t.Fatalf("%v, after %s", err, last)
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		switch {
		case err != nil:
			t.Fatal(err)
		case resp.StatusCode == http.StatusServiceUnavailable:
			last = string(text)
			time.Sleep(20 * time.Millisecond)
			continue
		case resp.StatusCode != http.StatusOK:
			t.Fatalf("%s %s: %d %s", method, path, resp.StatusCode, text)
		}
		if err := json.Unmarshal(text, into); err != nil {
			t.Fatal(err)
		}
		return
	}
}
