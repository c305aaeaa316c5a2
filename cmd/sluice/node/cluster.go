package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

// cluster is what a broker with peers has beside the rest:
//
//	listener for peers ► founding (which cluster?) ► store ► member, engine ► metadata's group ► enrolled
type cluster struct {
	seeds       []string
	peer        string // where other brokers reach this one
	incarnation uint64
	tcp         *transport.TCP
	shared      sharedPort
	founding    *quorum.Founding
	inviter     *task.Group
	membership  quorum.Membership
	ended       endedPeers
	acceptors   acceptors
	addresses   addressFile
	member      atomic.Pointer[member.Member]
	controller  atomic.Pointer[quorum.Controller]
	// byPrincipal is true if this node's current settings admit peers by the principals of their certificates.
	byPrincipal bool
	// hasDynamicTLS is valid once the metadata is loaded.
	hasDynamicTLS func() bool
	// stopReplaced ends this process, whose node id another one has taken.
	stopReplaced func()
}

// seedsOf gives the seeds; none: the broker is alone.
func seedsOf(s *config.Static, cfg *config.Broker) []string {
	if len(cfg.Peer.Seeds) == 0 {
		return nil
	}
	return quorum.SeedsOf(cfg.Peer.Seeds, s)
}

// join finds the cluster, or founds it; when it returns this broker has a number.
func (n *Node) join(ctx context.Context, fsys vfs.FS, joined bool) error {
	cfg := n.config.Broker()
	incarnation := 1 + rand.Uint64N(math.MaxInt64) // Zero means none.
	c := &cluster{seeds: seedsOf(n.o.Static, cfg), incarnation: incarnation, inviter: task.NewGroup(n.o.Machine.clock(), nil)}
	c.hasDynamicTLS = n.hasDynamicTLS
	c.stopReplaced = sync.OnceFunc(func() { n.o.OnFailed(ErrReplaced) })
	var err error
	if c.shared, err = n.chooseSharedPort(fsys, joined); err != nil {
		return err
	}
	if err := n.listenForPeers(c, fsys, joined); err != nil {
		return err
	}
	n.cluster = c
	// The founding writes to the data directory before the store locks it.
	lock, err := fsys.Lock(path.Join(n.o.Dir, "LOCK"))
	if err != nil {
		return err
	}
	defer lock.Close()
	c.addresses.open(fsys, n.o.Dir, n.o.Logger, c.peer, c.seeds)
	c.encryptIfNoted()
	c.founding, err = quorum.NewFounding(quorum.FoundOptions{
		FS: fsys, Dir: n.o.Dir, Static: n.o.Static, Seeds: c.seeds, Transport: c.tcp, Clock: n.o.Machine.clock(),
		Logger: n.o.Logger, Peer: c.peer, Rack: cfg.Rack, Endpoints: n.endpoints(), Incarnation: c.incarnation,
		IsLocal: isLocalAddress, CanServe: n.checkClientPorts, Remedy: n.warnOfLoopbackNames(ctx), JoinOnly: n.o.JoinOnly,
	})
	if err != nil {
		return fmt.Errorf("find the cluster: %w", err)
	}
	c.tcp.Start(peers{c})
	if c.membership, err = c.founding.Run(ctx); err != nil {
		return fmt.Errorf("find the cluster: %w", err)
	}
	c.addresses.joined(c.membership)
	if as := foundedAs(c.membership, c.seeds); as != "" && cfg.Peer.Advertised == "" && !slices.Contains(c.seeds, c.peer) {
		c.peer = as
	}
	return c.tcp.SetIdentity(c.membership.PeerID(), c.membership.Identity.NodeID)
}

// clusterOptions describes the cluster that join has found.
func (n *Node) clusterOptions() *assembly.Cluster {
	c := n.cluster
	return &assembly.Cluster{
		Membership: c.membership, Transport: c.tcp, Peer: c.peer, Incarnation: c.incarnation, Bootstrap: c.founding,
		OnChange:       n.replication.BrokersChanged,
		Ended:          c.ended.has,
		PeerPrincipals: func() []string { return c.peerPrincipals(n.keys, n.config) },
		Attach: func(m *member.Member) {
			n.engine = n.parts.Engine
			n.replication.Start(n.o.Machine.clock(), m.Up)
			c.member.Store(m)
		},
	}
}

// awaitRegistration waits until the active controller has registered this broker.
func (n *Node) awaitRegistration(ctx context.Context) error {
	n.cluster.controller.Store(n.controller)
	methodWithout.Handle(n.parts.Peers, n.answerWithout)
	n.parts.Peers.HandleStream(delegate.Method, n.serveDelegated)
	invite := n.cluster.inviter.Loop(n.cluster.invite)
	invite(quorum.InviteEvery)
	select {
	case <-n.controller.Enrolled():
		n.cluster.noteAddresses()
		return nil
	case <-n.controller.Failed():
		return n.controller.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

var errStarting = errors.New("this broker is starting")

// peers is the transport's handler: the member, and before there is one the founding.
type peers struct{ c *cluster }

func (p peers) Raft(from kafkaproto.NodeID, msgs []transport.Message) {
	if m := p.c.member.Load(); m != nil {
		m.Raft(from, msgs)
		return
	}
	for i := range msgs {
		msgs[i].Release()
	}
}

func (p peers) Liveness(from kafkaproto.NodeID, b []byte) {
	if m := p.c.member.Load(); m != nil {
		m.Liveness(from, b)
	}
}

// Call lets a node without a number ask what joining needs, and nothing else.
func (p peers) Call(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	if from < 0 && method != quorum.MethodFound && method != quorum.MethodJoin {
		return nil, kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "call %#x is restricted to cluster members", method)
	}
	if m := p.c.member.Load(); m != nil {
		return m.Call(ctx, from, method, body)
	}
	return p.c.founding.HandleCall(ctx, from, method, body)
}

func (p peers) Stream(ctx context.Context, from kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	if m := p.c.member.Load(); m != nil {
		return m.Stream(ctx, from, method, body)
	}
	return nil, errStarting
}

func (p peers) PeerUp(id kafkaproto.NodeID, incarnation uint64) {
	p.c.ended.connected(id)
	p.c.acceptors.add(id)
	if m := p.c.member.Load(); m != nil {
		m.PeerUp(id, incarnation)
	}
}

func (p peers) PeerDown(id kafkaproto.NodeID, err error) {
	if m := p.c.member.Load(); m != nil {
		p.c.ended.failed(id, err, m.Up(id))
		m.PeerDown(id, err)
		if p.c.acceptors.hasSwitched(id, err) && p.c.isCutOff(m) {
			p.c.stopReplaced()
		}
	}
}

func (p peers) Unreachable(to kafkaproto.NodeID, id kafkaproto.PartitionID) {
	if m := p.c.member.Load(); m != nil {
		m.Unreachable(to, id)
	}
}

// endpoints are the addresses at which clients of this broker are told to come; where none is set, those
// of its listeners.
func (n *Node) endpoints() []meta.Endpoint {
	cfg := n.config.Broker()
	if es := endpoints(cfg); len(es) > 0 {
		return es
	}
	var es []meta.Endpoint
	for _, l := range cfg.Listeners {
		host := cmp.Or(n.authn.Listener(l.Name).KerberosHost(l.Host), l.Host)
		if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
			host = "localhost"
			if name, err := os.Hostname(); err == nil && len(n.seedHosts()) > 0 {
				host = name
			}
		}
		es = append(es, meta.Endpoint{Listener: l.Name, Protocol: l.Protocol, Host: host, Port: l.Port})
	}
	return es
}

// seedHosts are the seeds on other machines.
func (n *Node) seedHosts() []string {
	var far []string
	for _, s := range seedsOf(n.o.Static, n.config.Broker()) {
		host, _, err := net.SplitHostPort(s)
		if ip := net.ParseIP(host); err == nil && host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			far = append(far, s)
		}
	}
	return far
}

const (
	// admittedWithin is how long a starting broker waits to hear who leads what before it serves clients
	// all the same: they are told that there is no leader then, and ask again.
	// Connecting and hearing from the peers take a few round trips, so it need not follow the distance.
	admittedWithin = 10 * time.Second
	// announceWithin is how long a stopping broker waits for the active controller to take note of it.
	// That is one metadata command, and 13 round trips of 150 ms fit.
	announceWithin = 2 * time.Second
	// handOverWithin is how long a stopping broker waits for others to lead what it led.
	handOverWithin = 5 * time.Second
	// handOverDelay is the most that distance adds to that. The later steps of a shutdown need the rest of its time.
	handOverDelay = 7 * time.Second
	lookAgain     = 20 * time.Millisecond
)

// until looks again and again until done, ctx or the bound ends it.
func until(ctx context.Context, bound time.Duration, done func() bool) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	for !done() {
		if task.Sleep(ctx, clock.System, lookAgain) != nil {
			return
		}
	}
}

// awaitLeaders waits until this broker has heard from its peers who leads what (ruling 24).
func (n *Node) awaitLeaders(ctx context.Context) error {
	if n.cluster == nil {
		return nil
	}
	until(ctx, admittedWithin, n.cluster.member.Load().Admitted)
	return ctx.Err()
}

// handOver tells the cluster that this broker stops, and has others lead what it leads. Clients are served
// meanwhile, and responses name the new leaders. Topics with acks=0 follow once read is closed.
func (n *Node) handOver(ctx context.Context, read <-chan struct{}) {
	told, before := make(chan struct{}), n.produced()
	img, self := n.controller.Image(), n.controller.NodeID()
	if node := img.Node(self); node == nil || len(img.Nodes()) == 1 {
		return
	}
	n.controller.Submit(meta.ChangeBroker{ID: self, Change: meta.StopBroker}, func(_ meta.Result, err error) {
		if err != nil {
			n.o.Logger.Info("failed to notify the controller of this broker's shutdown", "error", err)
		}
		close(told)
	})
	until(ctx, announceWithin, func() bool {
		select {
		case <-told:
			return true
		default:
			return !n.cluster.member.Load().Quorum() // nobody is there to be told
		}
	})
	voting := n.votersChange(told)

	var kept bool
	n.transferLeaders(ctx, func(p *engine.Partition) bool {
		select {
		case <-read:
			return false
		default:
			keep := n.broker.HasOneWayWriters(p)
			kept = kept || keep
			return keep
		}
	})
	if voting {
		n.awaitVoters(ctx)
	}

	coordinatorsLeft := clock.System.Now()
	if kept {
		<-read
		n.transferLeaders(ctx, func(*engine.Partition) bool { return false })
	}
	n.sendAway(ctx, before, coordinatorsLeft)
}

// transferLeaders gives up after handOverWithin. That time does not run while a transfer waits for acknowledged records.
func (n *Node) transferLeaders(ctx context.Context, keep func(*engine.Partition) bool) {
	left := n.engine.HandOver(keep)
	within := handOverWithin + min(n.cluster.member.Load().TransferDelay(left), handOverDelay)

	for since := clock.System.Now(); left > 0; left = n.engine.HandOver(keep) {
		now := clock.System.Now()
		if closed, _, _ := n.engine.Unreplicated(); closed > 0 {
			since = now
		}
		if now.Sub(since) >= within || task.Sleep(ctx, clock.System, lookAgain) != nil {
			return
		}
	}
}
