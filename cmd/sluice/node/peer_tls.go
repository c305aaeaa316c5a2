package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

const peerRemedy = "set sluice.peer.secret.file on every broker, or add the principal to super.users"

// encryptPeers configures TLS between brokers.
func (n *Node) encryptPeers(o *transport.Options, p config.Peer, c *cluster) error {
	source, err := n.keys.open(peerKeys, func(l *config.Layers) config.TLS {
		t := l.TLS(p.TLS.Listener)
		t.ClientAuth = p.TLS.ClientAuth
		return t
	})
	if err != nil {
		return err
	}
	own := func() *x509.Certificate { return source.Material().Pairs[0].Leaf }
	o.TLS = source.ServerConfig()
	o.VerifyServer = func(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
		if p.TLS.SkipHostname {
			host = ""
		}
		return keystore.VerifyServer(chain, roots, host)
	}
	o.SecretSuffices = func() bool {
		return p.TLS.ClientAuth == "none" || p.TLS.ClientAuth == "requested" && !validForClients(own())
	}
	if len(o.Secret) > 0 || !n.o.Static.RestrictsPeers(p) {
		return nil
	}
	return n.authorizePeers(o, p, c, own())
}

// certifiedAddress replaces the host of a derived peer address if the other brokers would reject the certificate for it.
// The alternatives are the name that the listener is bound to or, if it is bound to all interfaces, the advertised names.
func certifiedAddress(addr string, own *x509.Certificate, bound string, advertised []config.Listener) string {
	host, port, _ := net.SplitHostPort(addr)
	hosts := []string{host, bound}
	if bound == "" || net.ParseIP(bound).IsUnspecified() {
		for _, l := range advertised {
			if !config.Local(l.Addr()) {
				hosts = append(hosts, l.Host)
			}
		}
	}
	for _, host := range hosts {
		if host != "" && keystore.VerifyHost(own, host) == nil {
			return net.JoinHostPort(host, port)
		}
	}
	return addr
}

func validForClients(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
}

// authorizePeers admits only certificates whose principal has ClusterAction.
func (n *Node) authorizePeers(o *transport.Options, p config.Peer, c *cluster, own *x509.Certificate) error {
	rules, err := authn.RulesFor(n.o.Static, p.TLS.Listener)
	if err != nil {
		return err
	}
	settings := n.o.Static.Authorization()
	settings.AllowIfNoACL = false // Otherwise every client of the same CA could join as a broker.
	switch principal, err := rules.Principal(own); {
	case err != nil:
		return fmt.Errorf("this broker's certificate has no principal (%w): %s", err, peerRemedy)
	case slices.Contains(settings.SuperUsers, principal):
	case p.Listener.Protocol == "SASL_SSL":
		return fmt.Errorf("brokers use neither PLAIN nor SCRAM with each other, and this broker's certificate principal %q is not a "+
			"super user: %s", principal, peerRemedy)
	default:
		n.o.Logger.Warn("this broker's certificate is not a super user, so brokers that have not loaded its ClusterAction ACL "+
			"reject it, and it cannot bootstrap a cluster: "+peerRemedy, "principal", principal)
	}
	self, _ := rules.Principal(own) // The switch has checked the error.
	authorizer := authz.New(settings, func() *acl.Set {
		if controller := c.controller.Load(); controller != nil {
			return controller.Image().ACLs().Without(acl.BlockOf(self))
		}
		return nil
	}, n.audit)
	o.Admit = func(tls.ConnectionState, kafkaproto.NodeID) error { return nil }
	o.Authorize = func(leaf *x509.Certificate, remote net.Addr) error {
		principal, err := rules.Principal(leaf)
		if err != nil {
			return err
		}
		addr, _ := netip.ParseAddrPort(remote.String()) // An invalid address matches only ACLs for all hosts.
		actor := audit.Actor{Principal: acl.NewPrincipal(principal), Addr: addr.Addr().Unmap(), Listener: p.Listener.Name, Request: "peer connection"}
		// A running broker's name cannot be blocked, but release 0.6 stored such blocks. They must not split the cluster.
		if !slices.Contains(settings.SuperUsers, principal) && !authorizer.Allow(actor, acl.ClusterAction, acl.Cluster()) {
			return fmt.Errorf("principal %q lacks ClusterAction; if it is a broker, %s", principal, peerRemedy)
		}
		return nil
	}
	return nil
}

// peerPrincipals returns the principals of this node and of the connected ones, if peers are admitted by those.
func (c *cluster) peerPrincipals(keys *keyring, settings *config.Resolver) (principals []string) {
	certificates := c.tcp.AuthorizedCertificates()
	for _, l := range keys.all() {
		if l.name == peerKeys && c.byPrincipal {
			certificates = append(certificates, l.Material().Pairs[0].Leaf)
		}
	}

	listener := ""
	if t := settings.Broker().Peer.TLS; t != nil {
		listener = t.Listener
	}
	rules, err := authn.RulesFor(settings.Static(), listener)
	if err != nil {
		return nil // With such rules, a node that admits peers by principal does not start.
	}

	for _, certificate := range certificates {
		if principal, err := rules.Principal(certificate); err == nil {
			principals = append(principals, principal)
		}
	}
	return principals
}
