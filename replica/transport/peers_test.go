package transport

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A late PeerDown of the removed peer would make the handler ignore the new connection for as long as it lasts.
func TestReaddedPeerWaitsForItsPredecessor(t *testing.T) {
	handler := &recorder{}
	one, two := startPair(t, handler, &recorder{}, nil)
	removed := one.peer(2)
	handler.mu.Lock() // blocks PeerDown
	one.SetPeers(nil)
	one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: two.Addr().String()}})
	if one.peer(2).before != removed.done {
		t.Error("the peer can connect before its predecessor has reported PeerDown")
	}
	handler.mu.Unlock()
	eventually(t, "node 2 is up again", func() bool { return handler.events() == "up 2.1, down 2, up 2.1" })
}
