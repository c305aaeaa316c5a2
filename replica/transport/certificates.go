package transport

import (
	"crypto/x509"
	"maps"
)

// AuthorizedCertificates returns the certificate of each open connection from a node that Options.Authorize has accepted.
func (t *TCP) AuthorizedCertificates() (leaves []*x509.Certificate) {
	t.mu.Lock()
	accepted := maps.Clone(t.mu.inbound)
	t.mu.Unlock()

	for key, in := range accepted {
		if in.certified != nil && key.node != NoNode && in.security.Authorize != nil {
			leaves = append(leaves, in.certified.PeerCertificates[0]) // Options.admit has required one.
		}
	}
	return leaves
}
