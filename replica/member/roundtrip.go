package member

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/liveness"
)

// roundTripFollower is a transport with windows that depend on the distance.
type roundTripFollower interface {
	SetRoundTrip(kafkaproto.NodeID, time.Duration)
}

// RoundTrips returns the network's round trip to each peer that is up, by node id. It is the shortest of the last
// seconds, so load does not lengthen it. A peer that has just connected is missing.
func (m *Member) RoundTrips() []liveness.PeerRoundTrip {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.RoundTrips()
}
