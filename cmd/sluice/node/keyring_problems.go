package node

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
)

// problems reports the certificates with which new connections fail, or will soon. Open connections outlive them.
func (k *keyring) problems(node kafkaproto.NodeID) (all []health.Problem) {
	for _, l := range k.all() {
		where := fmt.Sprintf("listener %s on node %d", l.name, node)
		if l.Failed() {
			all = append(all, health.Problem{
				Kind: "certificate_reload_failed", Text: "the certificate files of " + where + " cannot be loaded, so the node would not start again",
				Remedy: fmt.Sprintf("fix the files that the log of node %d names; the node reloads them", node),
			})
		}
		store, expiry := "keystore", l.status().KeystoreExpiry
		if trusted := trustExpiry(l.Material()); !trusted.IsZero() && trusted.Before(expiry) {
			store, expiry = "truststore", trusted
		}
		all = append(all, l.authorityProblems(where, expiry)...)
		date := expiry.UTC().Format(time.RFC3339)
		p := health.Problem{
			Kind:   "certificate_expired",
			Text:   fmt.Sprintf("a certificate in the %s of %s expired at %s, so new connections fail", store, where, date),
			Remedy: fmt.Sprintf("renew the %s of %s; the node reloads it without a restart", store, where),
		}
		switch left := time.Until(expiry); {
		case expiry.IsZero() || left >= expiryWarning:
			continue
		case left > 0:
			p.Kind = "certificate_expiring"
			p.Text = fmt.Sprintf("a certificate in the %s of %s expires at %s", store, where, date)
		case l.name == peerKeys:
			p.Kind, p.Remedy = "peer_certificate_expired", "restart no node, because it could not rejoin; "+p.Remedy
		}
		all = append(all, p)
	}
	return all
}

// authorityProblems warns of the CAs that clients use, except for one whose expiry is reported already. An expired one
// is no error, because its clients may have moved to another CA.
func (l listenerKeys) authorityProblems(where string, reported time.Time) (all []health.Problem) {
	for _, ca := range l.UsedAuthorities() {
		left := time.Until(ca.NotAfter)
		if left >= expiryWarning || ca.NotAfter.Equal(reported) {
			continue
		}

		verb := "expires"
		if left <= 0 {
			verb = "expired"
		}
		all = append(all, health.Problem{
			Kind: "certificate_expiring",
			Text: fmt.Sprintf("CA %.200q in the truststore of %s %s at %s, after which its clients cannot connect",
				ca.Subject, where, verb, ca.NotAfter.UTC().Format(time.RFC3339)),
			Remedy: "renew the CA in that truststore, or remove it if no client needs it; the node reloads it without a restart",
		})
	}
	return all
}

// trustExpiry returns the time at which the last trusted CA expires that has signed the node's own certificate, or that of
// any CA if none has. A truststore may keep a CA that was replaced.
func trustExpiry(m *keystore.Material) time.Time {
	issuers := slices.DeleteFunc(slices.Clone(m.Trusted), func(ca *x509.Certificate) bool {
		return len(m.Pairs) == 0 || !slices.ContainsFunc(keystore.Chain(m.Pairs[0]), func(c *x509.Certificate) bool {
			return slices.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
		})
	})
	if len(issuers) == 0 {
		issuers = m.Trusted
	}
	var last time.Time
	for _, ca := range issuers {
		if ca.NotAfter.After(last) {
			last = ca.NotAfter
		}
	}
	return last
}
