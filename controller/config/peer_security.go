package config

import (
	"fmt"
	"slices"
	"strings"
)

// RestrictsPeers reports whether SASL or an authorizer is configured. A peer bypasses both, so it must then have the
// shared secret or a certificate whose principal has ClusterAction.
func (s *Static) RestrictsPeers(p Peer) bool {
	set, _ := s.listeners()
	return s.Authorization().Enabled || slices.ContainsFunc(append(set.client, p.Listener), func(l Listener) bool {
		return strings.HasPrefix(l.Protocol, "SASL")
	})
}

// securePeer chooses how brokers authenticate each other. listener names the ssl.* settings to use.
func (s *Static) securePeer(p *Peer, listener string) error {
	t := s.tls(listener)
	encrypted := strings.HasSuffix(p.Listener.Protocol, "SSL")
	a := s.Authorization()
	byCertificate := encrypted && t.hasTruststore() && a.Enabled && len(a.SuperUsers) > 0
	if p.SecretFile == "" && s.RestrictsPeers(*p) && !byCertificate {
		return fmt.Errorf("with SASL or authorizer.class.name, brokers must authenticate each other, and they do not use SASL "+
			"for that: set sluice.peer.secret.file to a file with the same secret on every broker (openssl rand -base64 32). "+
			"This is the one setting that a Kafka configuration needs in addition. Alternatively, use mutual TLS on listener %s "+
			"with an authorizer, and list the principals of the brokers' certificates in super.users", p.Listener.Name)
	}
	if !encrypted {
		return nil
	}
	switch {
	case p.SecretFile == "" || t.ClientAuth == "required":
		t.ClientAuth = "required"
	case t.hasTruststore() && s.values[listenerPrefix(listener)+"ssl.client.auth"] != "none":
		t.ClientAuth = "requested"
	default:
		t.ClientAuth = "none"
	}
	p.TLS = &t
	return t.check()
}
