package transport

import (
	"crypto/tls"
	"errors"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// PeerSecurity is the outcome of the latest handshake with another node.
type PeerSecurity struct {
	Node kafkaproto.NodeID
	Addr string
	// ClearText means that the connection is up and unencrypted, although this node asks for TLS.
	ClearText bool
	// HasSecret means that a secret has authenticated that connection, so only the peer's release keeps it in clear text.
	HasSecret bool
	// Rejected means that the node runs, but one side has not accepted the other's credentials.
	Rejected bool
}

// Security describes the connections to the current peers, by number.
func (t *TCP) Security() []PeerSecurity {
	t.mu.Lock()
	peers := maps.Clone(t.mu.peers)
	t.mu.Unlock()

	wantsTLS := t.clearText.current().encrypt
	var all []PeerSecurity
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		p := peers[id]
		s := PeerSecurity{Node: id, Addr: p.address()}
		if p.up() {
			s.ClearText = wantsTLS && p.clearText.Load()
			s.HasSecret = p.hasSecret.Load()
		} else {
			s.Rejected = p.links[roleControl].failedAuthentication()
		}
		all = append(all, s)
	}
	return all
}

// failedAuthentication reports whether the last attempt to dial has failed because of credentials.
func (l *link) failedAuthentication() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	why, _ := errors.AsType[refusal](l.mu.failed)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](l.mu.failed)
	return why.unauthenticated() || untrusted
}
