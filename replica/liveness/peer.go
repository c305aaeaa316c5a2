package liveness

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// Connected tells that frames can be exchanged with a peer, which has proved that it is node and said
// that it is this incarnation. It is told a digest at once.
func (m *Machine) Connected(now time.Time, node kafkaproto.NodeID, incarnation uint64) {
	p := m.peers[node]
	if p == nil || !p.member {
		return
	}
	m.adopt(now, p, incarnation)
	p.connected, p.dialled, p.unheardAt = true, incarnation, time.Time{}
	p.heard = later(p.heard, now)
	p.whole, p.wants, p.granted = false, false, false
	m.sendDigest(now, p)
	w := newWriter(kindBeat, m.cfg.Incarnation, 0)
	m.send(now, p, w.beat(m.disk(now), m.seq, m.seq))
	m.after(now)
}

// adopt makes an incarnation the peer's current one, and forgets what the previous one has reported.
func (m *Machine) adopt(now time.Time, p *peer, incarnation uint64) {
	if p.incarnation == incarnation {
		return
	}
	m.setRelayed(p, false)
	if p.up {
		m.down(now, p, Restarted)
	}
	p.incarnation, p.clock.windowEnds = incarnation, time.Time{}
	p.roundTrip.heardAt = time.Time{} // the new process has another uptime
	p.have, p.digest, p.part, p.broken, p.through, p.whole, p.granted = 0, 0, 0, false, false, false, false
}

// Disconnected tells that the connection to a peer is gone. The peer stays what it was until it is
// refused, silent for long enough, or connected again.
func (m *Machine) Disconnected(now time.Time, node kafkaproto.NodeID) {
	if p := m.peers[node]; p != nil && p.member {
		p.connected = false
	}
	m.after(now)
}

// Refused tells that an attempt to connect to a peer was refused (ECONNREFUSED and nothing else): its
// machine is there and no process of it listens. While connected it means nothing.
func (m *Machine) Refused(now time.Time, node kafkaproto.NodeID) {
	p := m.peers[node]
	if p == nil || !p.member || p.connected {
		return
	}
	p.settled = true
	if p.up {
		p.arrived = time.Time{}
		m.down(now, p, Refused)
	}
	m.after(now)
}

// Receive takes a frame's body that came from a peer; it is not kept. An error (ErrMalformed, ErrVersion)
// means that nothing of it counted, and that its connection is to be closed.
func (m *Machine) Receive(now time.Time, from kafkaproto.NodeID, body []byte) error {
	p := m.peers[from]
	if p != nil {
		p.arrived = now
	}
	if p == nil || !p.member || !p.connected {
		m.counters.Stray++
		return nil
	}
	f, scratch, err := decode(body, m.scratch)
	m.scratch = scratch
	if err != nil {
		m.counters.Malformed++
		return err
	}
	sender := f.incarnation
	if f.relay != nil {
		sender = f.relay.incarnation
	}
	if sender != p.dialled {
		m.counters.Stray++
		return nil
	}
	m.adopt(now, p, sender) // a late relayed frame may have named another one
	p.heard = later(p.heard, now)
	switch {
	case f.relay != nil:
		m.receiveRelayed(now, p, &f)
	case f.kind == kindBeat:
		m.beat(now, p, &f)
	default:
		m.digestPart(now, p, &f)
	}
	m.after(now)
	return nil
}

// beat takes a beat: the peer's health and its changes.
func (m *Machine) beat(now time.Time, p *peer, f *frame) {
	p.stalled = m.diskStalled(f)
	m.noteClock(now, p, f)
	m.noteTiming(now, p, f.timing)
	m.noteLink(now, p, f)
	why := NoReason
	if m.stalls(f) {
		why = DiskStall
	} else if m.deaf(now, p) {
		why = Deaf
	}
	switch {
	case why == NoReason && !p.up:
		m.up(p)
	case why != NoReason:
		p.settled = true
		if p.up {
			m.down(now, p, why)
		} else if why == DiskStall && !p.stallKnown {
			m.out.Stalled = append(m.out.Stalled, p.node)
		}
		p.stallKnown = p.stallKnown || why == DiskStall
	}
	if f.slow {
		m.out.Slow = append(m.out.Slow, p.node)
	}
	if f.full != p.full {
		p.full = f.full
		m.out.Full = append(m.out.Full, FullChange{Node: p.node, Full: p.full})
	}
	if reports := f.space.Reserve > 0; reports || p.hasSpace {
		p.hasSpace = reports
		m.out.Space = append(m.out.Space, PeerSpace{Node: p.node, Space: f.space})
	}
	m.beatChanges(now, p, f)
}

func (m *Machine) diskStalled(f *frame) bool {
	return units.Duration(f.diskAge, time.Millisecond) > m.cfg.StallAfter
}

// stalls reports whether the sender of a beat is to be replaced because of its disk.
func (m *Machine) stalls(f *frame) bool { return m.diskStalled(f) && m.stallsCount() }

// beatChanges takes the part of a beat that concerns the leader table.
func (m *Machine) beatChanges(now time.Time, p *peer, f *frame) {
	m.applyAll(now, p, f)
	switch {
	case f.from > p.have || !p.whole: // a whole digest comes first where frames keep their order
		m.counters.Gaps++
		p.wants = true
	case f.to > p.have:
		p.have = f.to
	}
	// It asks with each beat until it has one; what it asks soon after one left was said before it came.
	if f.wants && (!p.granted || !now.Before(p.sentDigest.Add(m.cfg.RequestGap))) {
		p.granted = true
		m.sendDigest(now, p)
	}
}

func (m *Machine) up(p *peer) {
	p.up, p.stallKnown = true, false
	m.out.Peers = append(m.out.Peers, PeerChange{Node: p.node, Incarnation: p.incarnation, Up: true})
	m.countQuorum()
	m.lookForLag(p)
}

func (m *Machine) down(now time.Time, p *peer, why Reason) {
	p.up, p.settled = false, true
	if !p.relayed {
		p.lagging = nil
	}
	m.out.Peers = append(m.out.Peers, PeerChange{Node: p.node, Incarnation: p.incarnation, Reason: why})
	if p.relayed {
		m.out.Relayed = append(m.out.Relayed, RelayChange{Node: p.node, Alive: true})
	}
	m.countQuorum()
	for _, e := range p.led {
		if e.incarnation == p.incarnation {
			m.plan(now, e, 0)
		}
	}
	m.lookForQuorum(p)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
