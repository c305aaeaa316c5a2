package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/kafka"
	"github.com/sluicelog/sluice/compat/rigs/netns"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

// node is a broker of Sluice or Kafka.
type node interface {
	Launch() error
	Stop() error
	Kill()
}

// defaultCluster is three brokers with default settings, each in a network namespace.
type defaultCluster struct {
	net   *netns.Network
	nodes map[int]node // by id
	seeds []string
}

var nodeIDs = []int{1, 2, 3}

// newDefaultCluster does not start the brokers. The system is "kafka", the commit of a release, or "" for this tree.
func newDefaultCluster(t *testing.T, system string) *defaultCluster {
	net, err := netns.New(t, len(nodeIDs))
	if err != nil {
		cluster.SkipUnlessRequired(t, "a network partition needs root and iproute2: %v", err)
	}

	c := &defaultCluster{net: net, nodes: make(map[int]node)}
	var peers []string
	for _, id := range nodeIDs {
		c.seeds = append(c.seeds, net.Address(id, 9092))
		peers = append(peers, net.Address(id, 9093))
	}

	if system == "kafka" {
		for i, id := range nodeIDs {
			c.nodes[id] = kafka.New(t, kafka.Options{ID: id, Address: c.seeds[i], Voters: peers, Within: net.Within(id), Settings: []string{
				"log.dirs=" + t.TempDir(), "default.replication.factor=3", "min.insync.replicas=2",
			}})
		}
		return c
	}

	var binary string
	if system != "" {
		binary = cluster.BinaryOfRelease(t, system)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	rig.Must(t, os.WriteFile(secret, []byte("the secret that all brokers of the test share"), 0o600))
	for i, id := range nodeIDs {
		c.nodes[id] = cluster.New(t, cluster.Options{Binary: binary, Address: c.seeds[i], Within: net.Within(id), Overrides: []string{
			fmt.Sprint("node.id=", id), "sluice.peer.listener=" + peers[i], "sluice.seeds=" + strings.Join(peers, ","),
			"sluice.peer.secret.file=" + secret,
		}})
	}
	return c
}

// eachPeerLink calls change for both directions between a broker and each other one.
func eachPeerLink(id int, change func(from, to int)) {
	for _, other := range nodeIDs {
		if other != id {
			change(id, other)
			change(other, id)
		}
	}
}
