package liveness

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Presence is the evidence that a peer's process still runs. A higher value is stronger evidence.
type Presence uint8

const (
	// Absent means that the peer has no connection and sends no heartbeats.
	Absent Presence = iota
	// Mute means that the peer sends no heartbeats, but its connection is open. Its process may be paused.
	Mute
	// Heard means that heartbeats arrive, or that this broker has not listened for long enough to tell. The peer may be
	// down all the same, because of its disk or a failed link.
	Heard
	// Present means that the peer is up and connected.
	Present
)

// Presence returns the evidence for a broker. This one is always Present.
func (m *Machine) Presence(now time.Time, node kafkaproto.NodeID) Presence {
	p := m.peers[node]
	switch {
	case p == m.self:
		return Present
	case p == nil || !p.member:
		return Absent
	case p.up && p.connected:
		return Present
	case p.alive(), !p.settled, now.Sub(later(p.arrived, p.relayedAt)) < m.cfg.SilentAfter:
		return Heard
	case p.connected:
		return Mute
	}
	return Absent
}
