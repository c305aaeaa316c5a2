package assembly

import (
	"context"
	"maps"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/liveness"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

// controllerPeers is the cluster as the controller and the balancer see it.
type controllerPeers struct {
	Transport
	c *peers
}

// SetPeers passes the other brokers to the member, which passes them to the transport.
func (p controllerPeers) SetPeers(all map[kafkaproto.NodeID]transport.Peer) {
	others := maps.Clone(all)
	delete(others, p.c.self())
	p.c.member.SetPeers(others)
}

// Up implements balancer.Peers.
func (p controllerPeers) Up(n kafkaproto.NodeID) bool { return p.c.member.Up(n) }

// Leader implements balancer.Peers.
func (p controllerPeers) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	return p.c.member.Leader(id)
}

// txnPeers is the cluster as the transaction coordinator sees it.
type txnPeers struct {
	m     *member.Member
	clock clock.Clock
}

// callCheck is the interval at which a call in progress checks that its broker is still alive.
const callCheck = 250 * time.Millisecond

// Call gives up once the broker is down. A broker whose disk hangs keeps its connections, so the call would otherwise
// wait for its timeout although another broker has taken over.
func (p txnPeers) Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var check func()
	check = func() {
		switch {
		case ctx.Err() != nil:
		case p.m.Alive(to):
			p.clock.AfterFunc(callCheck, check)
		default:
			cancel()
		}
	}
	defer p.clock.AfterFunc(callCheck, check).Stop()
	return p.m.CallPeer(ctx, to, method, body)
}

// Leader implements marker.Peers.
func (p txnPeers) Leader(id kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool) {
	lead, ok := p.m.Leader(id)
	return lead.Node, lead.Term, ok
}

// clientPeers is the cluster as it is reported to clients.
type clientPeers struct{ *member.Member }

// Up reports whether clients are sent to a broker. A broker that reaches no majority cannot tell which peers are alive,
// so it lists all of them. Otherwise its clients would never try the majority that continues without it.
func (p clientPeers) Up(n kafkaproto.NodeID) bool { return p.Alive(n) || !p.Quorum() }

// Leader omits a leader that is about to be declared down, because a client sent there would wait for its timeout.
func (p clientPeers) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	lead, ok := p.Member.Leader(id)
	return lead, ok && !p.Doubted(lead.Node)
}
