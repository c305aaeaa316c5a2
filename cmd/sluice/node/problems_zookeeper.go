package node

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
)

// zooKeeperProblems reports a single node whose configuration was written for a ZooKeeper cluster. The brokers of such a
// cluster all start, and each is a cluster of its own. Id 0 or 1 is also what a sole broker has, so only the others report it.
func (n *Node) zooKeeperProblems() []health.Problem {
	id := n.controller.NodeID()
	if connect, _, _ := n.o.Static.Lookup("zookeeper.connect"); connect == "" || n.cluster != nil || id <= 1 {
		return nil
	}

	return []health.Problem{{
		Kind:   "zookeeper_ignored",
		Text:   fmt.Sprintf("node %d is a cluster of its own, because Sluice does not find other brokers through zookeeper.connect", id),
		Remedy: `to form one cluster, set sluice.seeds on each broker (see "sluice docs operate/deploy"); for a single node, remove zookeeper.connect`,
	}}
}
