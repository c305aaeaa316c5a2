package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync"
)

// authority identifies a CA, also after a renewal that keeps its key.
type authority struct{ subject, key string }

func authorityOf(ca *x509.Certificate) authority {
	return authority{subject: string(ca.RawSubject), key: string(ca.RawSubjectPublicKeyInfo)}
}

// usedAuthorities remembers the trusted CAs that have vouched for a client. A truststore may hold many others.
type usedAuthorities struct {
	mu   sync.Mutex
	seen map[authority]bool
}

// note is a tls.Config.VerifyConnection that rejects nothing. Of several valid chains, it counts the CA that lasts longest.
func (u *usedAuthorities) note(state tls.ConnectionState) error {
	var roots []*x509.Certificate
	for _, chain := range state.VerifiedChains {
		roots = append(roots, chain[len(chain)-1])
	}
	if len(roots) == 0 {
		return nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	if u.seen == nil {
		u.seen = make(map[authority]bool)
	}
	u.seen[authorityOf(slices.MaxFunc(roots, byExpiry))] = true
	return nil
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// UsedAuthorities returns the newest certificate of each trusted CA that has vouched for a client since the start.
func (s *Source) UsedAuthorities() (used []*x509.Certificate) {
	trusted := slices.SortedStableFunc(slices.Values(s.Material().Trusted), byExpiry)
	listed := make(map[authority]bool)

	s.used.mu.Lock()
	defer s.used.mu.Unlock()
	for _, ca := range slices.Backward(trusted) {
		if id := authorityOf(ca); s.used.seen[id] && !listed[id] {
			listed[id] = true
			used = append(used, ca)
		}
	}
	return used
}
