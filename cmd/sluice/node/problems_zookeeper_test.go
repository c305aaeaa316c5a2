package node

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

func TestABrokerOfAZooKeeperClusterSaysThatItIsAlone(t *testing.T) {
	isolated(t, func(t *testing.T) {
		warns := func(p host.Problem) bool { return p.Kind == "zookeeper_ignored" && strings.Contains(p.Remedy, "sluice.seeds") }
		for _, c := range []struct {
			id, connect string
			want        bool
		}{{"2", "zookeeper:2181", true}, {"2", "", false}, {"1", "zookeeper:2181", false}} {
			n, err := start(t, t.TempDir(), isolate.Log(t), map[string]string{
				"broker.id": c.id, "zookeeper.connect": c.connect, "sluice.http.listeners": "",
			})
			if err != nil {
				t.Fatal(err)
			}
			if got := n.problems(); slices.ContainsFunc(got, warns) != c.want {
				t.Errorf("%+v: got %v", c, got)
			}
			if err := n.Stop(context.Background()); err != nil {
				t.Fatal(err)
			}
		}

		for _, n := range startSeveral(t, 2, map[string]string{"zookeeper.connect": "zookeeper:2181"}).nodes {
			if got := n.problems(); slices.ContainsFunc(got, warns) {
				t.Errorf("with seeds: got %v", got)
			}
		}
	})
}
