package transport

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// oldestPeer is the newest level of release 0.11, the oldest release that can run in a cluster with this one.
// The finalized level may be lower.
const oldestPeer = feature.Level12

// handshakeVersion is the newest version of the peer protocol, which equals the newest feature level.
func handshakeVersion() uint8 { return uint8(feature.Newest()) }

// raiseLevelLocked adopts the finalized feature level and closes the connections from older releases.
// Such a broker can then neither vote nor send heartbeats.
func (t *TCP) raiseLevelLocked(peers map[kafkaproto.NodeID]Peer) {
	for _, p := range peers {
		t.mu.level = max(t.mu.level, p.Level)
	}
	t.clearText.tighten(clearTextPolicy{noOlderRelease: t.mu.level >= encryptionLevel})
	for key, in := range t.mu.inbound {
		if key.role != roleJoin && in.level < t.mu.level {
			in.close()
		}
	}
}

// checkMethod rejects a call or stream above the finalized feature level, if that level is known.
func (t *TCP) checkMethod(method uint16) error {
	t.mu.Lock()
	finalized := t.mu.level
	t.mu.Unlock()
	if needed, _ := feature.OfMethod(method); finalized > 0 && needed > finalized {
		return finalized.Require(needed, fmt.Sprintf("peer method %#x", method))
	}
	return nil
}
