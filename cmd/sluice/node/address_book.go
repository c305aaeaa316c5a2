package node

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

// addressBook keeps a copy of a cluster away from its original, which has the same ids and may have the same secret.
//
// A broker has moved if its peer address and all its seeds have changed. It cannot tell a move from a copy, so it avoids
// the addresses that it knew before, until one proves to belong to its own cluster.
type addressBook struct {
	Version int      `json:"version"`
	Peer    string   `json:"peer"`
	Seeds   []string `json:"seeds"`
	// Known are the registered peer addresses.
	Known map[string]kafkaproto.NodeID `json:"known"`
	// Former are the addresses to avoid. Those that were registered at the last move have their node, and older ones NoNode.
	Former map[string]kafkaproto.NodeID `json:"former,omitempty"`
	// DynamicTLS is true if the dynamic listeners use TLS. A start calls its peers before it can read that setting.
	DynamicTLS bool `json:"dynamicTLS,omitempty"`
}

// start applies the settings of a start, and reports whether the broker has moved.
func (b *addressBook) start(peer string, seeds []string) (moved bool) {
	kept := slices.ContainsFunc(seeds, func(seed string) bool { return slices.Contains(b.Seeds, seed) })
	moved = b.Peer != "" && b.Peer != peer && len(seeds) > 0 && !kept
	b.Peer = peer
	b.Seeds = seeds
	if !moved {
		return false
	}

	former := make(map[string]kafkaproto.NodeID)
	for addr := range b.Former {
		former[addr] = transport.NoNode
	}
	maps.Copy(former, b.Known)
	b.Former = former
	return true
}

// avoid adds an address from before the move.
func (b *addressBook) avoid(addr string) {
	if _, listed := b.Former[addr]; !listed && addr != "" {
		b.Former[addr] = transport.NoNode
	}
}

func (b *addressBook) avoids(addr string) bool {
	_, former := b.Former[addr]
	return former && !slices.Contains(b.Seeds, addr)
}

// admit stops avoiding the addresses that belong to this cluster. The original never connects to a copy, and never
// registers in its metadata. own is this start's registration, or nil.
func (b *addressBook) admit(nodes []*meta.Node, own *meta.Node, dialledBy func(kafkaproto.NodeID, uint64) bool) {
	for _, n := range nodes {
		was, former := b.Former[n.Peer]
		switch {
		case !former:
		case dialledBy(n.ID, n.Incarnation) && was == n.ID: // That node has not moved, so this is no copy.
			maps.DeleteFunc(b.Former, func(_ string, node kafkaproto.NodeID) bool { return node != transport.NoNode })
		case dialledBy(n.ID, n.Incarnation), own != nil && n.Epoch >= own.Epoch:
			delete(b.Former, n.Peer)
		}
	}
}

// record replaces the known addresses.
func (b *addressBook) record(nodes []*meta.Node) {
	b.Known = make(map[string]kafkaproto.NodeID, len(nodes))
	for _, n := range nodes {
		if n.Peer != "" {
			b.Known[n.Peer] = n.ID
		}
	}
}
