package transport

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// probeInterval is the minimum time between two handshakes that ask a seed for its node id.
	probeInterval = 500 * time.Millisecond
	// reprobeInterval replaces probeInterval for a seed that is this node or a connected peer.
	reprobeInterval = 10 * time.Second
)

// locator finds peers that have left their registered address. Registering a new address takes a controller quorum,
// so the voters must be able to reach each other without it.
//
// A result is only a hint for the next dial, whose handshake verifies the cluster id, the node id and the credentials.
// Seeds are probed only while a peer is unreachable, by at most one goroutine each.
type locator struct {
	mu    sync.Mutex
	seeds map[string]seedState
}

type seedState struct {
	node    kafkaproto.NodeID // NoNode if the last probe failed
	probed  time.Time
	probing bool
}

// address returns the address to dial.
func (p *peer) address() string {
	if seed := p.seed.Load(); seed != nil {
		return *seed
	}
	return p.Addr
}

// relocate follows a failed dial. It alternates between the registered address and each seed that has the peer's id,
// so that a wrong seed cannot hide the right address.
func (p *peer) relocate() {
	previous := p.seed.Load()
	var next *string
	for i := range p.t.opt.Seeds {
		seed := &p.t.opt.Seeds[i]
		switch node := p.t.nodeAt(*seed); {
		case seed == previous:
			previous = nil
		case previous == nil && next == nil && node == p.id && *seed != p.Addr:
			next = seed
		}
	}
	p.seed.Store(next)
}

// nodeAt returns the node last seen at a seed, and starts a probe if that result is old.
func (t *TCP) nodeAt(seed string) kafkaproto.NodeID {
	l := &t.locator
	l.mu.Lock()
	defer l.mu.Unlock()
	state, known := l.seeds[seed]
	if !known {
		state.node = NoNode
	}
	interval := probeInterval
	if p := t.peer(state.node); state.node == t.party().node || p != nil && p.up() {
		interval = reprobeInterval
	}
	if !known || !state.probing && t.opt.Clock.Now().Sub(state.probed) >= interval {
		state.probing = true
		l.seeds[seed] = state
		t.wg.Go(func() { t.probe(seed) })
	}
	return state.node
}

func (t *TCP) probe(seed string) {
	node := NoNode
	if conn, w, err := t.connect(t.ctx, &target{addr: seed}, roleJoin, NoNode); err != nil {
		t.reportRejection(seed, err)
	} else {
		node = w.Node
		_ = conn.Close()
	}
	t.locator.mu.Lock()
	defer t.locator.mu.Unlock()
	t.locator.seeds[seed] = seedState{node: node, probed: t.opt.Clock.Now()}
}

// currentAddress returns the address of the connected peer that is registered at addr, or else addr.
func (t *TCP) currentAddress(addr string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.mu.peers {
		if p.Addr == addr && p.up() {
			return p.address()
		}
	}
	return addr
}
