package node

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/replica/transport"
)

// peerSecrets loads the secret of sluice.peer.secret.file, or derives secrets from the SASL credentials.
func (n *Node) peerSecrets(o *transport.Options, p *config.Peer) (err error) {
	if p.SASL == nil || p.SASL.Fallback && n.certifiedAsSuperUser(*p.TLS) {
		o.Secret, err = readSecret(p.SecretFile)
		return err
	}
	logins, err := authn.PeerLogins(n.o.Static, *p.SASL)
	if err != nil {
		return err
	}
	secrets := make([][]byte, len(logins))
	for i, login := range logins {
		if secrets[i], err = login.Secret(); err != nil {
			return err
		}
		if i > 0 && login.Dials() {
			o.FallbackSecrets = append(o.FallbackSecrets, secrets[i])
		}
	}
	o.Secret, o.OtherSecrets = secrets[0], secrets[1:]
	if p.TLS != nil {
		t := *p.TLS
		t.ClientAuth, p.TLS = p.SASL.ClientAuth, &t
	}
	return nil
}

// certifiedAsSuperUser reports whether this broker's certificate alone makes it a peer.
func (n *Node) certifiedAsSuperUser(t config.TLS) bool {
	material, err := keystore.Load(t)
	if err != nil {
		return true // The error is reported where the certificate is opened.
	}
	rules, err := authn.RulesFor(n.o.Static, t.Listener)
	if err != nil {
		return true
	}
	principal, err := rules.Principal(material.Pairs[0].Leaf)
	return err == nil && slices.Contains(n.o.Static.Authorization().SuperUsers, principal)
}
