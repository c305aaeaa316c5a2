package liveness

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// maxRelays is the number of brokers that carry the frames of one failed link. With two, the loss of a relay
	// causes no gap.
	maxRelays = 2
	// transferEvery is the pause between two attempts to transfer the urgent groups.
	transferEvery = 2 * time.Second
)

// link is the state of the direct connection to a peer, and of the path around it.
type link struct {
	dialled   uint64            // the incarnation that the connection belongs to
	unheardAt time.Time         // since when the peer has reported that it does not hear this broker; zero if it does
	relayedAt time.Time         // when the last heartbeat arrived through a relay
	via       kafkaproto.NodeID // the relay of that heartbeat
	relayed   bool              // that heartbeat is recent, and reported a working disk
	detours   bool              // the peer reports a failed link of its own
}

// detour is this broker's state while one of its links is down.
type detour struct {
	enabled  bool
	since    time.Time // zero unless a peer is alive but not up
	nextTry  time.Time // of a transfer
	attempts int
}

// EnableRelay allows the frames and flags of feature level 6. It cannot be undone.
func (m *Machine) EnableRelay() { m.detour.enabled = true }

// Alive reports whether a broker is up, or is heard through a relay.
func (m *Machine) Alive(node kafkaproto.NodeID) bool {
	p := m.peers[node]
	return p != nil && p.alive()
}

func (p *peer) alive() bool { return p.up || p.relayed }

// Gone reports whether a broker is heard neither directly nor through a relay. Without relays that is never known.
func (m *Machine) Gone(node kafkaproto.NodeID) bool {
	p := m.peers[node]
	return p != nil && p.member && p.settled && m.detour.enabled && !m.Alive(node)
}

// AliveLeader is like Leader, but Live also holds for a leader that is heard only through a relay.
func (m *Machine) AliveLeader(group kafkaproto.PartitionID) (Leader, bool) {
	e := m.table[group]
	if e == nil {
		return Leader{}, false
	}
	return e.aliveLeader(), true
}

// AliveLeaders fills leaders with the result of AliveLeader for a topic's partitions, by number.
func (m *Machine) AliveLeaders(topic kafkaproto.TopicID, leaders []Leader) {
	clear(leaders)
	for e := m.topics[topic]; e != nil; e = e.sibling {
		if n := int(e.group.Partition); n >= 0 && n < len(leaders) {
			leaders[n] = e.aliveLeader()
		}
	}
}

func (e *entry) aliveLeader() Leader {
	return Leader{Term: e.term, Node: e.leader.node, Live: e.current() && e.leader.alive(), InSync: e.inSync}
}

// Direct reports whether the link to a peer has just worked in both directions.
func (m *Machine) Direct(now time.Time, node kafkaproto.NodeID) bool {
	p := m.peers[node]
	return p != nil && p.up && m.sound(now, p)
}

// Reconnecting reports whether the connection to a peer has broken, and it is not yet known whether the peer is alive.
func (m *Machine) Reconnecting(node kafkaproto.NodeID) bool {
	p := m.peers[node]
	return p != nil && p != m.self && p.up && !p.connected && !p.relayed
}

// Relay returns the broker through which a peer is reachable while the direct link is not working.
func (m *Machine) Relay(now time.Time, node kafkaproto.NodeID) (via kafkaproto.NodeID, ok bool) {
	p := m.peers[node]
	if p == nil || !p.relayed || m.Direct(now, node) {
		return 0, false
	}
	return p.via, true
}

func (m *Machine) hears(now time.Time, p *peer) bool {
	return p.connected && now.Sub(p.heard) < m.cfg.DoubtAfter
}

func (m *Machine) sound(now time.Time, p *peer) bool { return m.hears(now, p) && p.unheardAt.IsZero() }

// deaf reports whether a peer has not heard this broker for so long that the link counts as down at both ends.
func (m *Machine) deaf(now time.Time, p *peer) bool {
	return !p.unheardAt.IsZero() && now.Sub(p.unheardAt) >= m.cfg.SilentAfter
}

// noteLink takes the link flags of a heartbeat that arrived directly.
func (m *Machine) noteLink(now time.Time, p *peer, f *frame) {
	p.detours = f.detours
	if !f.unheard {
		p.unheardAt = time.Time{}
		p.relayed = p.relayed && !p.up // once the link works, a refused connection proves death at once
	} else if p.unheardAt.IsZero() {
		p.unheardAt = now
	}
}

// linkFlags returns the link flags of the next heartbeat to a peer.
func (m *Machine) linkFlags(now time.Time, p *peer) (flags byte) {
	if m.detour.enabled && !m.hears(now, p) {
		flags |= flagUnheard
	}
	if !m.detour.since.IsZero() {
		flags |= flagDetours
	}
	return flags
}

// sendAround sends a copy of a frame through the relays, unless the direct link works.
func (m *Machine) sendAround(now time.Time, p *peer, body []byte) {
	if !m.detour.enabled || m.sound(now, p) {
		return
	}
	var wrapped []byte
	relays := 0
	for _, via := range m.members {
		if via == p || !via.up || !m.sound(now, via) {
			continue
		}
		if wrapped == nil {
			wrapped = wrap(m.cfg.Incarnation, m.cfg.Node, p.node, body)
		}
		m.out.Send = append(m.out.Send, Frame{To: via.node, Body: wrapped})
		if relays++; relays == maxRelays {
			return
		}
	}
}

// receiveRelayed forwards a relayed frame, or applies it if it is addressed to this broker. A frame is forwarded only by
// the first broker that receives it, so it cannot loop.
func (m *Machine) receiveRelayed(now time.Time, hop *peer, f *frame) {
	m.EnableRelay() // the sender knows that the level is finalized
	from, to := m.peers[f.relay.from], m.peers[f.relay.to]
	switch {
	case from == nil || !from.member || to == nil:
		m.counters.Stray++
	case from == hop && to.connected:
		m.out.Send = append(m.out.Send, Frame{To: to.node, Body: wrap(m.cfg.Incarnation, from.node, to.node, f.relay.body)})
	case from == hop || to != m.self: // the target is not reachable from here either
	case f.incarnation != from.incarnation && m.hears(now, from):
		m.counters.Stray++
	default:
		m.adopt(now, from, f.incarnation)
		if f.kind == kindDigest {
			m.digestPart(now, from, f)
			return
		}
		from.relayedAt, from.via = now, hop.node
		m.noteClock(now, from, f)
		m.setRelayed(from, !m.stalls(f) && !m.Direct(now, from.node))
		m.beatChanges(now, from, f)
	}
}

func (m *Machine) setRelayed(p *peer, relayed bool) {
	if p.relayed != relayed && !p.up {
		m.out.Relayed = append(m.out.Relayed, RelayChange{Node: p.node, Alive: relayed})
		if relayed { // It is no longer gone, and will campaign.
			m.lookForLag(p)
		}
	}
	p.relayed = relayed
}

// leaveDetour offers new leaders for each urgent group of a broker with a failed link, and the driver transfers the
// controller's. The controller must reach every live broker, or that broker would get no metadata and be fenced. The
// targets report no failed link, so each would keep the group.
func (m *Machine) leaveDetour(now time.Time) {
	d := &m.detour
	failed := false
	for _, p := range m.members {
		failed = failed || p.relayed && !p.up
	}
	switch {
	case !failed:
		d.since = time.Time{}
		return
	case d.since.IsZero():
		d.since = now
	}
	if now.Sub(d.since) < m.cfg.SilentAfter || now.Before(d.nextTry) {
		return
	}
	d.nextTry = now.Add(transferEvery)
	d.attempts++ // a voter that is chosen and fails to take over must not block the others
	for _, e := range m.self.led {
		voters, urgent := m.cfg.Replicas.Voters(e.group)
		if !urgent {
			continue
		}
		var targets []kafkaproto.NodeID
		for _, v := range voters {
			if m.Direct(now, v) && !m.peers[v].detours {
				targets = append(targets, v)
			}
		}
		if len(targets) > 0 {
			first := d.attempts % len(targets)
			m.out.Transfers = append(m.out.Transfers, Transfer{Group: e.group, To: slices.Concat(targets[first:], targets[:first])})
		}
	}
}
