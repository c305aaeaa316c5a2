package assembly

import (
	"context"
	"io"
	"maps"

	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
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

// clientPeers is the cluster as it is reported to clients.
type clientPeers struct {
	*member.Member
	b *Broker
}

// Up reports whether clients are sent to a broker. A broker that reaches no majority cannot tell which peers are alive,
// so it lists all of them. Otherwise its clients would never try the majority that continues without it.
func (p clientPeers) Up(n kafkaproto.NodeID) bool { return p.Alive(n) || !p.Quorum() }

// Leader omits a leader that is about to be declared down, because a client sent there would wait for its timeout.
func (p clientPeers) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	lead, ok := p.Member.Leader(id)
	return lead, ok && !p.Doubted(lead.Node)
}

func (p clientPeers) WhenOpen(topics []string, done func()) { p.b.partitions.whenOpen(topics, done) }
func (p clientPeers) FirstQueued(t *meta.Topic) int         { return p.b.partitions.queue.firstQueued(t) }

func (p clientPeers) OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	return p.b.Peers.OpenStream(ctx, to, method, body)
}

func (p clientPeers) Traffic(ctx context.Context) (balancer.Traffic, error) {
	return p.b.peers.balancer.Traffic(ctx)
}
