package member

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/liveness"
)

// relayWarningAfter lets a starting broker connect to all its peers. Until then, the first of them relays for the others.
// It covers a handshake between continents and delays only a log line, so it need not follow the distance.
const relayWarningAfter = 5 * time.Second

// relayedPeer is a broker that is heard only through other brokers.
type relayedPeer struct {
	node  kafkaproto.NodeID
	since time.Duration // on the monotonic clock
}

// warnOfRelays logs the links that stay down while their brokers are alive. The caller holds mu.
func (m *Member) warnOfRelays(changes []liveness.RelayChange) {
	for _, c := range changes {
		m.mu.relayed = slices.DeleteFunc(m.mu.relayed, func(p relayedPeer) bool { return p.node == c.Node })
		if c.Alive {
			m.mu.relayed = append(m.mu.relayed, relayedPeer{node: c.Node, since: m.o.Clock.Steady()})
		}
	}

	for len(m.mu.relayed) > 0 && m.o.Clock.Steady()-m.mu.relayed[0].since >= relayWarningAfter {
		node := m.mu.relayed[0].node
		m.mu.relayed = m.mu.relayed[1:]
		if m.mu.machine.Alive(node) && !m.mu.machine.Up(node) {
			m.log.Warn("broker is reachable only through other brokers; it cannot replicate with this one; check the link",
				"node", node)
		}
	}
}
