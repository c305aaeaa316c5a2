package member

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/transport"
)

// instantTransport completes every handshake before SetPeers returns, as TCP can on a busy machine.
type instantTransport struct {
	transport.Transport
	handler    transport.Handler
	heartbeats int
}

func (i *instantTransport) SetPeers(peers map[kafkaproto.NodeID]transport.Peer) {
	for node := range peers {
		i.handler.PeerUp(node, 1)
	}
}

func (i *instantTransport) SendLiveness(kafkaproto.NodeID, []byte) { i.heartbeats++ }

func TestPeerThatConnectsDuringSetPeersGetsHeartbeats(t *testing.T) {
	wire := &instantTransport{}
	m := New(Options{
		Self: 1, Incarnation: 1, Clock: clock.NewManual(time.Unix(1, 0)), Logger: logger, Random: rand.New(rand.NewPCG(1, 1)), Transport: wire,
	})
	wire.handler = m
	m.SetPeers(map[kafkaproto.NodeID]transport.Peer{2: {}})
	if wire.heartbeats == 0 {
		t.Error("the member sent nothing to a connected peer")
	}
}
