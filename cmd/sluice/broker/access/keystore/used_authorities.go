package keystore

import (
	"cmp"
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

// note records the trusted CAs of a client's longest-lasting chain, because the client works as long as that chain does.
func (u *usedAuthorities) note(chains [][]*x509.Certificate, trusted []*x509.Certificate) {
	if len(chains) == 0 {
		return
	}
	chain := slices.MaxFunc(chains, byLifetime)

	u.mu.Lock()
	defer u.mu.Unlock()
	if u.seen == nil {
		u.seen = make(map[authority]bool)
	}
	for _, ca := range authoritiesIn(chain) {
		// A client that sends a renewed CA does not depend on the old certificate in the truststore.
		if slices.ContainsFunc(trusted, ca.Equal) {
			u.seen[authorityOf(ca)] = true
		}
	}
}

// authoritiesIn returns a chain without the client's certificate, unless that is itself the trust anchor.
func authoritiesIn(chain []*x509.Certificate) []*x509.Certificate {
	return chain[min(1, len(chain)-1):]
}

// byLifetime orders chains by the first expiry of a CA. In a tie the shorter one is greater, because it needs fewer CAs.
func byLifetime(a, b []*x509.Certificate) int {
	firstOfA := slices.MinFunc(authoritiesIn(a), byExpiry)
	firstOfB := slices.MinFunc(authoritiesIn(b), byExpiry)
	return cmp.Or(byExpiry(firstOfA, firstOfB), cmp.Compare(len(b), len(a)))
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
