package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// asker is a client for records that knows one broker alone.
func asker(t *testing.T, n *Node) *ask.Client {
	t.Helper()
	cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(n.Addrs()["PLAINTEXT"].String()), kgo.MaxVersions(ask.Versions()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return ask.New(cl)
}

// TestFindAnywhere asks each of three brokers for records that others lead; then one of them is gone.
func TestFindAnywhere(t *testing.T) {
	isolated(t, func(t *testing.T) {
		nodes, _ := fromFiles(t, kafkaFiles(t, "localhost", "controller.quorum.voters"))
		cl := client(t, nodes)
		defer cl.Close()
		adm := kadm.NewClient(cl)
		for topic, replicas := range map[string]int16{"t": 1, "safe": 3} {
			if _, err := adm.CreateTopic(t.Context(), 6, replicas, nil, topic); err != nil {
				t.Fatal(err)
			}
			var records []*kgo.Record
			for i := range 40 {
				records = append(records, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "u%d", i%20), Value: fmt.Appendf(nil, "v%d", i)})
			}
			if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		check := func(c *ask.Client, topic string) (found, incomplete int) {
			t.Helper()
			for i := range 20 {
				r, err := c.Latest(t.Context(), topic, fmt.Appendf(nil, "u%d", i))
				switch {
				case errors.Is(err, ask.ErrIncomplete):
					incomplete++
				case err != nil || string(r.Value) != fmt.Sprintf("v%d", 20+i):
					t.Fatalf("%s u%d: %+v, %v", topic, i, r, err)
				default:
					found++
				}
			}
			return found, incomplete
		}
		for _, n := range nodes {
			c := asker(t, n)
			for _, topic := range []string{"t", "safe"} {
				if found, _ := check(c, topic); found != 20 {
					t.Errorf("broker %d finds %d of 20 keys in %s", n.controller.NodeID(), found, topic)
				}
			}
			versions := 0
			for r, err := range c.History(t.Context(), ask.Query{Topic: "t", Value: []byte("u3"), Limit: 5}) {
				if err != nil {
					t.Fatal(err)
				}
				if versions++; r.Location.Segment == "" || string(r.Key) != "u3" {
					t.Errorf("%+v", r)
				}
			}
			if versions != 2 {
				t.Errorf("%d versions of u3", versions)
			}
			if _, err := c.Latest(t.Context(), "safe", []byte("nobody")); !errors.Is(err, ask.ErrNone) {
				t.Errorf("nobody: %v", err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := nodes[2].Stop(ctx); err != nil {
			t.Fatal(err)
		}
		c := asker(t, nodes[0])
		if found, _ := check(c, "safe"); found != 20 {
			t.Errorf("without a broker %d of 20 keys are found where there are replicas", found)
		}
		// Who has lost partitions says so, and never that a key is not there.
		if found, incomplete := check(c, "t"); incomplete == 0 || found+incomplete != 20 {
			t.Errorf("without a broker %d keys are found, and of %d nobody knows", found, incomplete)
		}
	})
}
