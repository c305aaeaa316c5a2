package config

import (
	"fmt"
	"slices"
	"strings"
)

// RestrictsPeers reports whether SASL or an authorizer is configured. A peer bypasses both, so it must then have the
// shared secret, the SASL credentials of a broker, or a certificate whose principal has ClusterAction.
func (s *Static) RestrictsPeers(p Peer) bool {
	set, _ := s.listeners()
	return s.Authorization().Enabled || slices.ContainsFunc(append(set.client, p.Listener), func(l Listener) bool {
		return strings.HasPrefix(l.Protocol, "SASL")
	})
}

// PeerSASL names the JAAS entry with whose username and password brokers authenticate each other.
type PeerSASL struct {
	Listener, Mechanism string
	// Fallback means that the entry is used only if the principal of this broker's certificate is not a super user.
	Fallback bool
	// ClientAuth replaces that of Peer.TLS when the entry is used.
	ClientAuth string
	// BrokerListener and BrokerMechanism name a second entry, if any. In Kafka, a node with only the broker role has only
	// its own login for the controller listener, and knows those of other brokers from the inter-broker listener.
	BrokerListener, BrokerMechanism string
}

// peerSASL returns the credentials of the controller listener, which nodes of every role have. If that listener has no
// SASL, it returns those of the inter-broker listener. It returns nil unless the mechanism has a password.
func (s *Static) peerSASL(listener, protocol string) *PeerSASL {
	brokerProtocol, brokerListener := s.interBroker()
	brokers := s.passwordLogin(brokerListener, brokerProtocol, "sasl.mechanism.inter.broker.protocol")
	if !strings.HasPrefix(protocol, "SASL") {
		return brokers
	}
	sasl := s.passwordLogin(listener, protocol, "sasl.mechanism.controller.protocol")
	if sasl != nil && brokers != nil && s.IsBrokerOnly() {
		sasl.BrokerListener, sasl.BrokerMechanism = brokers.Listener, brokers.Mechanism
	}
	return sasl
}

// passwordLogin returns nil unless the listener uses SASL, and the setting key names a mechanism with a password.
func (s *Static) passwordLogin(listener, protocol, key string) *PeerSASL {
	if !strings.HasPrefix(protocol, "SASL") || !slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, s.Get(key)) {
		return nil
	}
	return &PeerSASL{Listener: listener, Mechanism: s.Get(key)}
}

// securePeer chooses how brokers authenticate each other: by the secret, else by certificates, else by sasl.
// listener names the ssl.* settings to use.
func (s *Static) securePeer(p *Peer, listener string, sasl *PeerSASL) error {
	t := s.tls(listener)
	encrypted := strings.HasSuffix(p.Listener.Protocol, "SSL")
	a := s.Authorization()
	byCertificate := encrypted && t.hasTruststore() && a.Enabled && len(a.SuperUsers) > 0
	restricted := s.RestrictsPeers(*p) || s.Get("process.roles") == "controller" // which lacks the brokers' SASL listeners
	if sasl != nil && p.SecretFile == "" && restricted && (!byCertificate || p.Listener.Protocol == "SASL_SSL") {
		p.SASL, sasl.Fallback = sasl, byCertificate
	}
	if p.SecretFile == "" && p.SASL == nil && s.RestrictsPeers(*p) && !byCertificate {
		return fmt.Errorf("with SASL or authorizer.class.name, brokers must authenticate each other: set sluice.peer.secret.file "+
			"to a file with the same secret on every broker (openssl rand -base64 32). Alternatively, use SASL on listener %s with "+
			"PLAIN or SCRAM as sasl.mechanism.controller.protocol, or mutual TLS with an authorizer and the principals of the "+
			"brokers' certificates in super.users", p.Listener.Name)
	}
	if !encrypted {
		return nil
	}
	switch { // for brokers that prove a secret or a password
	case t.ClientAuth == "required":
	case t.hasTruststore() && s.values[listenerPrefix(listener)+"ssl.client.auth"] != "none":
		t.ClientAuth = "requested"
	default:
		t.ClientAuth = "none"
	}
	if p.SASL != nil {
		p.SASL.ClientAuth = t.ClientAuth
	}
	if p.SecretFile == "" && (p.SASL == nil || p.SASL.Fallback) {
		t.ClientAuth = "required"
	}
	p.TLS = &t
	return t.check()
}

// sasl returns the zero value if brokers use no SASL credentials.
func (p Peer) sasl() PeerSASL {
	if p.SASL == nil {
		return PeerSASL{}
	}
	return *p.SASL
}
