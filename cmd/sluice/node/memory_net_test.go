package node

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

// memoryNet lets brokers with their own goroutines share a transport.Network, which is not safe for concurrent use.
// Unlike sockets, it works in a synctest bubble.
type memoryNet struct {
	mu      sync.Mutex
	net     *transport.Network
	members map[kafkaproto.NodeID]*member.Member
	// deliveries are run in order by one goroutine, without mu.
	deliveries chan func()
}

func newMemoryNet(t *testing.T) *memoryNet {
	n := &memoryNet{
		net: transport.NewNetwork(clock.System), members: map[kafkaproto.NodeID]*member.Member{},
		deliveries: make(chan func(), 1<<14),
	}
	go func() {
		for deliver := range n.deliveries {
			deliver()
		}
	}()
	t.Cleanup(func() { close(n.deliveries) })
	return n
}

// cluster returns the options of one broker in a newly bootstrapped cluster.
func (n *memoryNet) cluster(self kafkaproto.NodeID, size int) *assembly.Cluster {
	uuid := func(id kafkaproto.NodeID) string { return kafkaproto.TopicID{1, byte(id), 6: 0x40, 8: 0x80}.String() }
	addr := func(id kafkaproto.NodeID) string { return fmt.Sprint("127.0.0.1:", id) }
	link := &memoryLink{n: n, self: self}
	c := &assembly.Cluster{Transport: link, Peer: addr(self), Incarnation: 1, Attach: func(m *member.Member) {
		n.do(func() { n.members[self], link.end = m, n.net.Join(self, 1, queuedHandler{m, n.deliveries}) })
	}}
	c.Membership.Identity = quorum.Identity{ClusterID: uuid(0), NodeID: self, Directory: uuid(self)}
	for id := kafkaproto.NodeID(1); int(id) <= size; id++ {
		c.Membership.Founders = append(c.Membership.Founders,
			quorum.Founder{Directory: uuid(id), Node: id, Peer: addr(id), Level: feature.Newest()})
	}
	return c
}

func (n *memoryNet) do(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for n.net.Step() {
		continue
	}
}

func (n *memoryNet) member(id kafkaproto.NodeID) *member.Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members[id]
}

type memoryLink struct {
	n    *memoryNet
	self kafkaproto.NodeID
	end  *transport.Endpoint
}

func (l *memoryLink) Send(to kafkaproto.NodeID, m transport.Message) {
	l.n.do(func() { l.end.Send(to, m) })
}

func (l *memoryLink) SendLiveness(to kafkaproto.NodeID, b []byte) {
	l.n.do(func() { l.end.SendLiveness(to, b) })
}

func (l *memoryLink) SetPeers(peers map[kafkaproto.NodeID]transport.Peer) {
	l.n.do(func() { l.end.SetPeers(peers) })
}

func (l *memoryLink) Close() (err error) {
	l.n.do(func() {
		delete(l.n.members, l.self)
		err = l.end.Close()
	})
	return err
}

func (l *memoryLink) Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	if m := l.n.member(to); m != nil {
		return m.Call(ctx, l.self, method, body)
	}
	return nil, transport.ErrUnreachable
}

func (l *memoryLink) OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	if m := l.n.member(to); m != nil {
		return m.Stream(ctx, l.self, method, body)
	}
	return nil, transport.ErrUnreachable
}

func (*memoryLink) CallAddr(context.Context, string, uint16, []byte) ([]byte, error) {
	return nil, transport.ErrUnreachable
}

type queuedHandler struct {
	transport.Handler
	queue chan<- func()
}

func (h queuedHandler) Raft(from kafkaproto.NodeID, m []transport.Message) {
	h.queue <- func() { h.Handler.Raft(from, m) }
}

func (h queuedHandler) Liveness(from kafkaproto.NodeID, b []byte) {
	h.queue <- func() { h.Handler.Liveness(from, b) }
}

func (h queuedHandler) PeerUp(id kafkaproto.NodeID, run uint64) {
	h.queue <- func() { h.Handler.PeerUp(id, run) }
}

func (h queuedHandler) PeerDown(id kafkaproto.NodeID, err error) {
	h.queue <- func() { h.Handler.PeerDown(id, err) }
}

func (h queuedHandler) Unreachable(to kafkaproto.NodeID, id kafkaproto.PartitionID) {
	h.queue <- func() { h.Handler.Unreachable(to, id) }
}
