package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
	"github.com/sluicelog/sluice/replica/transport"
)

// Call answers one method of transport.Call.
type Call func(ctx context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error)

// Stream answers one method of transport.OpenStream.
type Stream func(ctx context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error)

// Router serves methods whose handlers are added while the member runs.
type Router interface {
	ServeCall(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
	ServeStream(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error)
}

// Options is what a member is made of.
type Options struct {
	Self        kafkaproto.NodeID
	Incarnation uint64 // of this start of the process: the transport's
	Clock       clock.Clock
	Logger      *slog.Logger
	Random      liveness.Random
	// FS and Dir are the data directory, for the probe; without FS there is none.
	FS  vfs.FS
	Dir string

	Transport transport.Transport
	// Calls and Streams are what the layers above answer, by method.
	Calls   map[uint16]Call
	Streams map[uint16]Stream
	// Router serves all other methods. It may be nil.
	Router Router
	// OnChange is told, without locks held, that Leader, InSync or Up may answer otherwise than before.
	OnChange func()
	// OnClocks receives the result of liveness.Machine.Clocks, in each round and when a peer comes or goes. It is called
	// under the member's lock, and may be nil.
	OnClocks func(othersMs []int64, complete bool)
	// OnExit is told once that the disk has hung for too long: the process must end.
	OnExit func(error)
}

// Member is this broker as one of its cluster.
type Member struct {
	o      Options
	log    *slog.Logger
	engine *engine.Engine

	mu struct {
		sync.Mutex
		machine *liveness.Machine
		timer   clock.Timer
		closed  bool
		relayed []relayedPeer // not logged yet

		noQuorum quorumWarning
	}
	tasks   *task.Group
	probing atomic.Bool // a sync of the probe file is under way
}

// New makes a member that has no peers yet. Attach and Start follow.
func New(o Options) *Member {
	m := &Member{o: o, log: o.Logger.With("component", "member"), tasks: task.NewGroup(o.Clock, nil)}
	m.mu.machine = liveness.New(liveness.Config{
		Node: o.Self, Incarnation: o.Incarnation, Random: o.Random, Replicas: replicas{m}, Aligned: true,
	}, o.Clock.Now())
	return m
}

// replicas is what the machine asks the engine, which is made after the member.
type replicas struct{ m *Member }

func (r replicas) Voters(id kafkaproto.PartitionID) ([]kafkaproto.NodeID, bool) {
	return r.m.engine.Voters(id)
}
func (r replicas) Lags(id kafkaproto.PartitionID, n kafkaproto.NodeID) bool {
	return r.m.engine.Lags(id, n)
}

// Attach gives the engine, whose Options.OnLeadership is Member.Leadership. It is called once, before
// anything comes over the transport.
func (m *Member) Attach(e *engine.Engine) {
	m.engine = e
	e.SetLeaderTable(m)
}

// Start begins to beat.
func (m *Member) Start() {
	m.mu.Lock()
	m.mu.timer = m.o.Clock.AfterFunc(0, m.advance)
	m.mu.Unlock()
	if m.o.FS != nil {
		m.tasks.Loop(m.probe)(0)
	}
}

// Close ends the beats and the probe. Transport and engine are closed by who made them.
func (m *Member) Close() {
	m.mu.Lock()
	m.mu.closed = true
	timer := m.mu.timer
	m.mu.Unlock()
	if timer != nil {
		timer.Stop()
	}
	m.tasks.Close()
}

// with calls f with the machine and hands on what comes of it (B1).
func (m *Member) with(f func(*liveness.Machine)) {
	m.mu.Lock()
	if m.mu.closed {
		m.mu.Unlock()
		return
	}
	f(m.mu.machine)
	out := m.mu.machine.Take()
	if len(out.Peers) > 0 || out.Admitted {
		m.compareClocks()
	}
	m.handOn(&out)
	if m.mu.timer != nil {
		m.mu.timer.Reset(max(0, m.mu.machine.Deadline().Sub(m.o.Clock.Now())))
	}
	m.mu.Unlock()
	if m.o.OnChange != nil && len(out.Changed)+len(out.Peers)+len(out.Relayed) > 0 {
		m.o.OnChange()
	}
	if out.Exit && m.o.OnExit != nil {
		m.o.OnExit(errors.New("no sync of the data directory has completed for 20 s"))
	}
}

// compareClocks calls Options.OnClocks. The caller holds mu.
func (m *Member) compareClocks() {
	if m.o.OnClocks != nil {
		m.o.OnClocks(m.mu.machine.Clocks(m.o.Clock.Now()))
	}
}

// handOn does what the machine says. The caller holds mu.
func (m *Member) handOn(out *liveness.Output) {
	for _, f := range out.Send {
		m.o.Transport.SendLiveness(f.To, f.Body)
	}
	for _, p := range out.Peers {
		if p.Up {
			m.log.Info("broker is up", "node", p.Node)
			m.engine.BrokerUp(p.Node)
		} else {
			m.log.Warn("broker is down; its replicas are unavailable; if this is unplanned, check the broker and the network",
				"node", p.Node, "reason", p.Reason.String())
			if p.Reason == liveness.DiskStall {
				m.engine.BrokerStalled(p.Node)
			}
			m.engine.BrokerDown(p.Node)
		}
	}
	for _, n := range out.Stalled {
		m.log.Warn("broker stays down because its disk is stalled; check its device", "node", n)
		m.engine.BrokerStalled(n)
	}
	for _, n := range out.Slow {
		m.engine.BrokerSlow(n)
	}
	m.warnOfRelays(out.Relayed)
	for _, p := range out.Full {
		m.engine.BrokerFull(p.Node, p.Full)
	}
	for _, p := range out.Space {
		m.engine.BrokerSpace(p.Node, p.Free, p.Reserve)
	}
	for _, p := range out.RoundTrips {
		m.engine.BrokerRoundTrip(p.Node, p.RoundTrip)
		if tcp, ok := m.o.Transport.(roundTripFollower); ok {
			tcp.SetRoundTrip(p.Node, p.RoundTrip)
		}
	}
	for _, c := range out.Campaigns {
		m.engine.Campaign(c.Group, c.Term)
	}
	for _, w := range out.Wakes {
		m.engine.Wake(w.Group)
	}
	for _, t := range out.Transfers {
		if !m.engine.Managed(t.Group) {
			continue // a coordinator works through a relay, and would return to its preferred leader
		}
		m.log.Info("transferring the controller to a broker without a failed link", "candidates", t.To)
		m.engine.Transfer(t.Group, t.To...)
	}
	if m.mu.noQuorum.due(out, m.o.Clock.Steady()) {
		m.log.Warn("cannot reach a majority of the brokers; partitions may be unavailable; check the brokers and the network")
	}
	if out.Quorum == liveness.QuorumBack {
		m.log.Info("a majority of the brokers can be reached")
	}
	switch out.Disk {
	case liveness.DiskStalled:
		m.engine.DiskStalled(true)
		m.log.Error("the disk is stalled; leadership moves to brokers with healthy disks; check the device", "directory", m.o.Dir)
	case liveness.DiskBack:
		m.engine.DiskStalled(false)
		m.log.Info("the disk is responding again", "directory", m.o.Dir)
	}
}

func (m *Member) advance() {
	full := m.engine.Full()
	free, reserve := m.engine.FreeSpace()
	m.with(func(l *liveness.Machine) {
		m.creditRounds(l)
		l.DiskFull(full)
		l.DiskSlow(m.engine.DeclinesLeadership())
		l.DiskSpace(liveness.Space{Free: free, Reserve: reserve})
		l.Advance(m.o.Clock.Now())
		m.compareClocks()
	})
}

// SetPeers says who the other brokers are.
func (m *Member) SetPeers(peers map[kafkaproto.NodeID]transport.Peer) {
	nodes := make([]kafkaproto.NodeID, 0, len(peers))
	var level feature.Level
	for n, p := range peers {
		nodes, level = append(nodes, n), max(level, p.Level)
	}
	m.with(func(l *liveness.Machine) {
		if level >= feature.Level6 {
			l.EnableRelay()
		}
		l.SetPeers(m.o.Clock.Now(), nodes)
	})
	// The transport comes second. It reports each connection once, and the machine ignores unknown peers.
	m.o.Transport.SetPeers(peers)
}

// Leadership takes the engine's news of a partition (engine.Options.OnLeadership).
func (m *Member) Leadership(p *engine.Partition, lead engine.Leadership) {
	m.with(func(l *liveness.Machine) {
		now := m.o.Clock.Now()
		if lead.Leading && lead.Ready {
			l.Lead(now, p.ID(), lead.Epoch, lead.InSync)
		} else if !lead.Leading {
			if at, ok := l.Leader(p.ID()); ok && at.Node == m.o.Self && at.Live {
				l.Resign(now, p.ID(), at.Term)
			}
		}
	})
}

// DropTopic forgets the leaders of a topic that was deleted.
func (m *Member) DropTopic(id kafkaproto.TopicID) {
	m.with(func(l *liveness.Machine) { l.DropTopic(m.o.Clock.Now(), id) })
}

// Leader is who leads a partition, and its epoch; false when nobody is known to. The leader is Alive, but may not be Up.
func (m *Member) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	lead, ok := m.mu.machine.AliveLeader(id)
	return lead, ok && lead.Live
}

// LeaderOf implements engine.LeaderTable.
func (m *Member) LeaderOf(id kafkaproto.PartitionID) (n kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch, live, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	lead, known := m.mu.machine.Leader(id)
	return lead.Node, lead.Term, lead.Live, known
}

// Gone implements engine.LeaderTable.
func (m *Member) Gone(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Gone(n)
}

// Up reports whether a broker is alive and the link to it works.
func (m *Member) Up(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Up(n)
}

// Alive reports whether a broker is up, or reachable through another broker.
func (m *Member) Alive(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Alive(n)
}

// Presence returns the evidence that a broker's process still runs.
func (m *Member) Presence(n kafkaproto.NodeID) liveness.Presence {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Presence(m.o.Clock.Now(), n)
}

// Direct reports whether the link to a peer has just worked in both directions.
func (m *Member) Direct(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Direct(m.o.Clock.Now(), n)
}

// Reconnecting reports whether the connection to a peer has broken, and it is not yet known whether the peer is alive.
func (m *Member) Reconnecting(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Reconnecting(n)
}

// Leads reports whether a broker is alive and known to lead a partition.
func (m *Member) Leads(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.mu.machine.Alive(n) {
		return false // every Metadata request asks, and a dead broker may be the last leader of thousands of partitions
	}
	for id := range m.mu.machine.Led(n) {
		if m.engine.Managed(id) {
			continue // a broker can lead the metadata log before it serves clients
		}
		if lead, _ := m.mu.machine.AliveLeader(id); lead.Live {
			return true
		}
	}
	return false
}

// Doubted tells whether a broker that lives, as far as is known, was not heard of for a while.
func (m *Member) Doubted(n kafkaproto.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Doubted(m.o.Clock.Now(), n)
}

// Admitted tells whether clients may be served: the leaders are known (ruling 24).
func (m *Member) Admitted() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Admitted()
}

// Quorum tells whether a majority of the brokers can be reached.
func (m *Member) Quorum() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Quorum()
}

// Raft implements transport.Handler.
func (m *Member) Raft(from kafkaproto.NodeID, msgs []transport.Message) { m.engine.Raft(from, msgs) }

// Unreachable implements transport.Handler.
func (m *Member) Unreachable(to kafkaproto.NodeID, id kafkaproto.PartitionID) {
	m.engine.Unreachable(to, id)
}

// Liveness implements transport.Handler.
func (m *Member) Liveness(from kafkaproto.NodeID, b []byte) {
	m.with(func(l *liveness.Machine) {
		if err := l.Receive(m.o.Clock.Now(), from, b); err != nil {
			m.log.Warn("rejected an invalid heartbeat; the sender may be reported as down; check that it runs a compatible release",
				"from", from, "error", err)
		}
	})
}

// PeerUp implements transport.Handler.
func (m *Member) PeerUp(n kafkaproto.NodeID, incarnation uint64) {
	m.with(func(l *liveness.Machine) {
		l.Connected(m.o.Clock.Now(), n, incarnation)
		m.compareClocks()
	})
}

// PeerDown implements transport.Handler.
func (m *Member) PeerDown(n kafkaproto.NodeID, err error) {
	m.with(func(l *liveness.Machine) {
		if errors.Is(err, syscall.ECONNREFUSED) {
			l.Refused(m.o.Clock.Now(), n)
		} else {
			l.Disconnected(m.o.Clock.Now(), n)
		}
	})
}

// Call implements transport.Handler.
func (m *Member) Call(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	switch method {
	case MethodElect:
		return m.answerElect(ctx, body)
	case methodRelay:
		return serveRelayed(ctx, m.o.Self, from, body, m.Call, m.o.Transport.Call)
	}
	call := m.o.Calls[method]
	if call == nil && m.o.Router != nil {
		return m.o.Router.ServeCall(ctx, from, method, body)
	}
	if call == nil {
		return nil, fmt.Errorf("unknown call method %d", method)
	}
	return call(ctx, from, body)
}

// Stream implements transport.Handler.
func (m *Member) Stream(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	switch method {
	case engine.StreamSnapshot:
		return m.engine.Stream(ctx, from, body)
	case methodRelay:
		return serveRelayed(ctx, m.o.Self, from, body, m.Stream, m.o.Transport.OpenStream)
	}
	stream := m.o.Streams[method]
	if stream == nil && m.o.Router != nil {
		return m.o.Router.ServeStream(ctx, from, method, body)
	}
	if stream == nil {
		return nil, fmt.Errorf("unknown stream method %d", method)
	}
	return stream(ctx, from, body)
}
