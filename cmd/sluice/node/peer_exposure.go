package node

import (
	"fmt"
	"net"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/config"
)

// clearTextPeers describes the peer listener as open if this node asks for TLS, and a connection to another node has none.
// Its clients are those nodes. Peers on loopback that have no secret never encrypt, and expose nothing.
func (n *Node) clearTextPeers() []uses.OpenListener {
	if n.cluster == nil {
		return nil
	}

	l := uses.OpenListener{Name: peerKeys, Addresses: []string{n.cluster.peer}, Cleartext: true}
	for _, p := range n.cluster.tcp.Security() {
		if p.ClearText && (p.HasSecret || !config.Local(p.Addr)) {
			host, _, _ := net.SplitHostPort(p.Addr) // It has been dialled.
			l.Add(uses.Visitor{ClientID: fmt.Sprint("node-", p.Node), Host: host})
		}
	}

	if len(l.Clients) == 0 {
		return nil
	}
	return []uses.OpenListener{l}
}

// rejectedPeers reports the nodes that look down, although they run. A node without a controller may be the odd one itself.
func (n *Node) rejectedPeers() (all []health.Problem) {
	if n.cluster == nil || !n.reachesController() {
		return nil
	}

	for _, p := range n.cluster.tcp.Security() {
		if p.Rejected && n.controller.Image().Node(p.Node) != nil && !n.parts.Peers.Alive(p.Node) {
			all = append(all, health.PeerRejected(int32(p.Node)))
		}
	}
	return all
}
