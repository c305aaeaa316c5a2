package node

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
)

// problems reports the certificates with which new connections fail, or will soon. Open connections outlive them.
func (k *keyring) problems(node kafkaproto.NodeID, isController bool) (all []health.Problem) {
	expiring := make(expiringCertificates)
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
		expiring.addAuthorities(l, expiry)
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
			c := expiringCertificate{store: store, date: date}
			expiring[c] = append(expiring[c], l.name)
			continue
		case l.name == peerKeys:
			p.Kind, p.Remedy = "peer_certificate_expired", "restart no node, because it could not rejoin; "+p.Remedy
		}
		all = append(all, p)
	}

	place := ""
	if isController {
		place = fmt.Sprintf(" on controller %d", node)
	}
	return append(all, expiring.problems(place)...)
}

// expiringCertificate identifies a certificate that several listeners may share.
type expiringCertificate struct {
	store, date string
	// authority is the subject of a CA that clients use, or "".
	authority string
	expired   bool
}

// expiringCertificates has the listeners of each certificate that needs a warning.
type expiringCertificates map[expiringCertificate][]string

// addAuthorities adds the CAs that clients use, except for one whose expiry is reported already. An expired one
// is no error, because its clients may have moved to another CA.
func (e expiringCertificates) addAuthorities(l listenerKeys, reported time.Time) {
	for _, ca := range l.UsedAuthorities() {
		left := time.Until(ca.NotAfter)
		if left >= expiryWarning || ca.NotAfter.Equal(reported) {
			continue
		}

		c := expiringCertificate{
			store: "truststore", date: ca.NotAfter.UTC().Format(time.RFC3339), authority: fmt.Sprintf("%.200q", ca.Subject), expired: left <= 0,
		}
		e[c] = append(e[c], l.name)
	}
}

// problems has one warning for each certificate. The warnings of brokers name no node, so that health joins the equal ones.
// A dedicated controller must name itself in place, because brokers report for it.
func (e expiringCertificates) problems(place string) (all []health.Problem) {
	for c, listeners := range e {
		where := fmt.Sprintf("the %s of listener %s%s", c.store, strings.Join(slices.Sorted(slices.Values(listeners)), ", "), place)
		verb := "expires"
		if c.expired {
			verb = "expired"
		}

		p := health.Problem{
			Kind:   health.CertificateExpiring,
			Text:   fmt.Sprintf("a certificate in %s %s at %s", where, verb, c.date),
			Remedy: fmt.Sprintf("renew that %s; a node reloads it without a restart", c.store),
		}
		if c.authority != "" {
			p.Text = fmt.Sprintf("CA %s in %s %s at %s, after which its clients cannot connect", c.authority, where, verb, c.date)
			p.Remedy = "renew the CA in that truststore, or remove it if no client needs it; a node reloads it without a restart"
		}
		all = append(all, p)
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
