package host

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/member"
)

// aliveCheck is the interval at which a call in progress checks that its broker is still alive.
const aliveCheck = 250 * time.Millisecond

var (
	// ErrNotRunning is the response to a request that arrives before its handler has started or after it has stopped.
	ErrNotRunning = errors.New("this broker is starting or stopping, or does not support the request")
	errPeerDown   = errors.New("the broker is down")
)

// Network is how a broker reaches its peers.
type Network struct {
	Self   kafkaproto.NodeID
	Clock  clock.Clock
	Engine *engine.Engine
	Member *member.Member // nil on a single-node broker
	// Ended reports whether a peer's process is known to have ended. It may be nil.
	Ended func(kafkaproto.NodeID) bool
	// Ask carries the calls of a Method in a simulation.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
}

// Peers sends requests to any broker of the cluster, including this one, and serves theirs.
type Peers struct {
	*routes
	owner *task.Group
}

type routes struct {
	net     *Network
	calls   sync.Map // of member.Call, by method
	streams sync.Map // of member.Stream, by method
}

// NewPeers returns Peers without handlers. The caller may complete the network until the first request is sent.
func NewPeers(net *Network, owner *task.Group) *Peers {
	return &Peers{routes: &routes{net: net}, owner: owner}
}

// OwnedBy returns the same Peers, but the handlers that are added through the result end when owner is closed.
func (p *Peers) OwnedBy(owner *task.Group) *Peers { return &Peers{routes: p.routes, owner: owner} }

// Self is this broker.
func (p *Peers) Self() kafkaproto.NodeID { return p.net.Self }

// Clustered is false on a single-node broker.
func (p *Peers) Clustered() bool { return p.net.Member != nil }

// Alive reports whether a broker can be called.
func (p *Peers) Alive(n kafkaproto.NodeID) bool {
	return n == p.Self() || p.Clustered() && p.net.Member.Alive(n)
}

// Leader returns the leader of a partition and its epoch, if one is known.
func (p *Peers) Leader(id kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool) {
	if p.Clustered() {
		lead, ok := p.net.Member.Leader(id)
		return lead.Node, lead.Term, ok
	}
	if local := p.net.Engine.ByID(id); local != nil {
		return p.Self(), local.LeaderEpoch(), true
	}
	return p.Self(), kafkaproto.NoEpoch, false
}

// HandleCall serves a method whose bodies another package encodes. Prefer Method.Handle.
func (p *Peers) HandleCall(method uint16, handle member.Call) {
	p.calls.Store(method, member.Call(func(ctx context.Context, from kafkaproto.NodeID, body []byte) (out []byte, err error) {
		if !p.owner.Run(ctx, func(ctx context.Context) { out, err = handle(ctx, from, body) }) {
			return nil, ErrNotRunning
		}
		return out, err
	}))
}

// HandleStream serves a raw stream. The stream outlives its handler, so the owner does not end it.
func (p *Peers) HandleStream(method uint16, handle member.Stream) { p.streams.Store(method, handle) }

// ServeCall runs the handler of a call. It implements member.Router.
func (p *Peers) ServeCall(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	if handle, ok := p.calls.Load(method); ok && from >= 0 { // a negative id is not a member of the cluster
		return handle.(member.Call)(ctx, from, body)
	}
	return nil, ErrNotRunning
}

// ServeStream runs the handler of a stream. It implements member.Router.
func (p *Peers) ServeStream(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	if handle, ok := p.streams.Load(method); ok && from >= 0 {
		return handle.(member.Stream)(ctx, from, body)
	}
	return nil, ErrNotRunning
}

// Call sends a raw request. Prefer Method.Call.
func (p *Peers) Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	switch {
	case to == p.Self():
		return p.ServeCall(ctx, to, method, body)
	case !p.Clustered():
		return nil, errPeerDown
	}
	ctx, stop := p.whileAlive(ctx, to)
	defer stop()
	return p.net.Member.CallPeer(ctx, to, method, body)
}

// OpenStream opens a raw stream.
func (p *Peers) OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	switch {
	case to == p.Self():
		return p.ServeStream(ctx, to, method, body)
	case !p.Clustered():
		return nil, errPeerDown
	}
	return p.net.Member.OpenPeerStream(ctx, to, method, body)
}

// whileAlive returns a context that ends once a broker is down. A broker whose disk hangs keeps its connections, so a
// call would otherwise wait for its timeout although another broker has taken over.
func (p *Peers) whileAlive(ctx context.Context, n kafkaproto.NodeID) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var check func()
	check = func() {
		switch {
		case ctx.Err() != nil:
		case p.Alive(n):
			p.net.Clock.AfterFunc(aliveCheck, check)
		default:
			cancel(errPeerDown)
		}
	}
	first := p.net.Clock.AfterFunc(aliveCheck, check)
	return ctx, func() {
		first.Stop()
		cancel(nil)
	}
}
