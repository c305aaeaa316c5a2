package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// TCP is the transport of a broker.
//
// Goroutines, all of which Close stops and waits for: one that accepts; per peer and connection one
// that dials and writes and one that reads; per accepted connection one that reads, with one per call
// and per stream that it serves; one that reports Unreachable.
type TCP struct {
	opt      Options
	handler  Handler // set by Start, before any goroutine
	listener net.Listener
	ctx      context.Context // of everything
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	slabs    slabs
	budget   *semaphore.Weighted // payload bytes that were received and not yet released
	sendRate bucket
	recvRate bucket
	dropped  drops
	strays   strays
	traffic  traffics
	locator  locator
	secrets  dialSecrets

	clearText clearTextConns

	mu struct {
		sync.Mutex
		cluster string
		node    kafkaproto.NodeID
		peers   map[kafkaproto.NodeID]*peer
		closing map[kafkaproto.NodeID]*peer // removed, and may still report PeerDown
		waiting map[*inbound]struct{}       // in their handshake, at most maxWaiting
		order   []*inbound                  // of waiting, the oldest first
		inbound map[inboundKey]*inbound
		seen    map[kafkaproto.NodeID][]uint64 // incarnations, in the order in which they were admitted
		level   feature.Level                  // finalized; 0 if unknown
		joins   int
		widened int // the sum of stream.widened
		closed  bool
	}
}

// NewTCP binds the listener. Nothing is accepted or dialled before Start.
func NewTCP(opt Options) (*TCP, error) {
	if err := opt.complete(); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	t := &TCP{opt: opt, listener: opt.listener}
	if t.listener == nil {
		lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: t.opt.control(0)}
		if opt.Sharing.ClientPort {
			lc.Control = nil
		}
		ln, err := network.Listen(opt.Network, lc, t.opt.Listen)
		if err != nil {
			return nil, fmt.Errorf("transport: %w", err)
		}
		if t.listener = ln; opt.Sharing.Split != nil {
			t.listener = opt.Sharing.Split(ln)
		}
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.budget = semaphore.NewWeighted(opt.ReceiveBytes)
	t.sendRate.clock, t.recvRate.clock = opt.Clock, opt.Clock
	t.SetStreamRate(opt.StreamRate)
	t.dropped.wake = make(chan struct{}, 1)
	t.strays.clock, t.slabs.clock = opt.Clock, opt.Clock
	t.clearText.tighten(clearTextPolicy{encrypt: opt.Encrypt, noOlderRelease: opt.RecordedLevel >= encryptionLevel})
	t.locator.seeds = map[string]seedState{}
	t.mu.cluster, t.mu.node = opt.ClusterID, opt.Node
	t.mu.peers = map[kafkaproto.NodeID]*peer{}
	t.mu.closing = map[kafkaproto.NodeID]*peer{}
	t.mu.waiting = map[*inbound]struct{}{}
	t.mu.inbound = map[inboundKey]*inbound{}
	t.mu.seen = map[kafkaproto.NodeID][]uint64{}
	return t, nil
}

// Start begins to accept. It is called once, before everything else but Addr.
func (t *TCP) Start(h Handler) {
	t.handler = h
	t.wg.Add(2)
	go t.acceptLoop()
	go t.reportDrops()
}

// Addr is where the listener is bound.
func (t *TCP) Addr() net.Addr { return t.listener.Addr() }

// SetIdentity tells who this node is, once it has joined.
func (t *TCP) SetIdentity(cluster string, node kafkaproto.NodeID) error {
	if cluster == "" || len(cluster) > clusterMax || node < 0 {
		return fmt.Errorf("transport: node %d of cluster %q is not a valid identity", node, cluster)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.node >= 0 && (t.mu.node != node || t.mu.cluster != cluster) {
		return fmt.Errorf("transport: this is node %d of cluster %q, not %d of %q", t.mu.node, t.mu.cluster, node, cluster)
	}
	t.mu.cluster, t.mu.node = cluster, node
	return nil
}

// SetStreamRate bounds the bytes/s of streams, sent and received each; 0 lifts the bound.
func (t *TCP) SetStreamRate(rate int64) {
	t.sendRate.set(rate)
	t.recvRate.set(rate)
}

func (t *TCP) party() party {
	t.mu.Lock()
	defer t.mu.Unlock()
	return party{cluster: t.mu.cluster, node: t.mu.node, incarnation: t.opt.Incarnation, secret: t.opt.Secret,
		others: t.opt.OtherSecrets, random: t.opt.random, level: t.mu.level, clearTextPolicy: t.clearText.current()}
}

// SetPeers is Transport's. This node itself may be among the peers; it is left out.
func (t *TCP) SetPeers(peers map[kafkaproto.NodeID]Peer) {
	t.mu.Lock()
	if t.mu.closed {
		t.mu.Unlock()
		return
	}
	t.raiseLevelLocked(peers)
	maps.DeleteFunc(t.mu.closing, func(_ kafkaproto.NodeID, p *peer) bool { return p.running.Load() == 0 })
	for id, p := range t.mu.peers {
		if want, ok := peers[id]; !ok || want.Addr != p.Addr || id == t.mu.node {
			p.cancel()
			t.mu.closing[id] = p
			delete(t.mu.peers, id)
		}
	}
	for id, want := range peers {
		if id != t.mu.node && t.mu.peers[id] == nil {
			t.mu.peers[id] = t.newPeer(id, want, t.mu.closing[id])
		}
	}
	var unsure []*inbound
	for key, in := range t.mu.inbound {
		if key.node >= 0 && t.mu.peers[key.node] == nil {
			unsure = append(unsure, in)
		}
	}
	t.mu.Unlock()
	for _, in := range unsure {
		if t.opt.Member != nil && !t.opt.Member(in.key.node) {
			in.close()
		}
	}
}

func (t *TCP) peer(id kafkaproto.NodeID) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.peers[id]
}

// Send is Transport's.
func (t *TCP) Send(to kafkaproto.NodeID, m Message) {
	p := t.peer(to)
	if p == nil || !p.send(m) {
		m.Drop()
		t.drop(to, m.Group)
	}
}

// SendLiveness is Transport's.
func (t *TCP) SendLiveness(to kafkaproto.NodeID, b []byte) {
	if p := t.peer(to); p != nil && len(b) <= maxLiveness && p.up() {
		p.links[roleControl].enqueue(item{frame: newFrame(kindLiveness, len(b), func(f []byte) []byte {
			return append(f, b...)
		})})
	}
}

// Close is Transport's. The Handler is not called any more once it returns; it must not be called
// with locks held that the Handler takes.
func (t *TCP) Close() error {
	t.mu.Lock()
	if t.mu.closed {
		t.mu.Unlock()
		t.wg.Wait()
		return nil
	}
	t.mu.closed = true
	t.cancel()
	t.slabs.idle.Close(&t.slabs)
	err := t.listener.Close()
	for in := range t.mu.waiting {
		in.close()
	}
	for _, in := range t.mu.inbound {
		in.close()
	}
	peers := maps.Clone(t.mu.peers)
	clear(t.mu.peers)
	t.mu.Unlock()
	for _, p := range peers {
		p.cancel()
	}
	t.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// drops are the groups of which messages to a peer were dropped and not reported yet.
type drops struct {
	wake chan struct{}

	mu struct {
		sync.Mutex
		set   map[drop]struct{}
		order []drop
	}
}

type drop struct {
	to    kafkaproto.NodeID
	group kafkaproto.PartitionID
}

func (d *drops) add(to kafkaproto.NodeID, group kafkaproto.PartitionID) {
	x := drop{to, group}
	d.mu.Lock()
	if _, ok := d.mu.set[x]; !ok {
		if d.mu.set == nil {
			d.mu.set = map[drop]struct{}{}
		}
		d.mu.set[x] = struct{}{}
		d.mu.order = append(d.mu.order, x)
	}
	d.mu.Unlock()
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (d *drops) take() []drop {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.mu.order
	d.mu.order, d.mu.set = nil, nil
	return out
}

// drop notes a message that is not sent.
func (t *TCP) drop(to kafkaproto.NodeID, group kafkaproto.PartitionID) {
	t.traffic.with(to).dropped.Add(1)
	t.dropped.add(to, group)
}

// reportDrops calls Unreachable, which senders must not be called back with.
func (t *TCP) reportDrops() {
	defer t.wg.Done()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-t.dropped.wake:
		}
		for _, x := range t.dropped.take() {
			t.handler.Unreachable(x.to, x.group)
		}
	}
}
