package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/replica/transport"
)

// peerUse is how other nodes verify this node's certificate.
type peerUse struct {
	host  string         // that they dial; "" if it is unknown or not compared
	roots *x509.CertPool // this node's, presumably theirs too
	// asClient is set if they require a client certificate, and asNode if only its usages tell a node from a client.
	asClient, asNode bool
}

// peerFault is a reason why other nodes reject this one.
type peerFault struct {
	text    string
	certain bool // whatever the other nodes' files say
}

// checkPeerFiles logs each peer setting that this node's own files show cannot work. The start continues, because
// certificates are reloaded. addr is where other nodes reach this one, or "" if that is not known yet.
func (n *Node) checkPeerFiles(o transport.Options, p config.Peer, l config.Listener, addr string) {
	faults := addressFaults(p, l, addr, o.Seeds)
	for _, keys := range n.keys.all() {
		if keys.name != peerKeys {
			continue
		}
		use := peerUse{roots: keys.Material().Roots(), asClient: len(o.Secret) == 0 || !o.SecretSuffices()}
		use.asNode = len(o.Secret) == 0 && o.Authorize == nil
		if !p.TLS.SkipHostname {
			use.host, _, _ = net.SplitHostPort(addr) // An invalid address is rejected at registration.
		}
		pairs := keys.Material().Pairs
		if !slices.ContainsFunc(pairs, func(pair tls.Certificate) bool { return use.faults(pair) == nil }) {
			faults = append(faults, use.faults(pairs[0])...)
		}
	}
	for _, fault := range faults {
		level := slog.LevelWarn
		if fault.certain && len(o.Seeds) > 1 { // A node with one seed may have no peers.
			level = slog.LevelError
		}
		n.o.Logger.Log(context.Background(), level, fault.text)
	}
}

func addressFaults(p config.Peer, l config.Listener, addr string, seeds []string) (faults []peerFault) {
	host, port, _ := net.SplitHostPort(addr)
	switch far := slices.IndexFunc(seeds, isFar); {
	case addr != "" && net.ParseIP(host).IsUnspecified() && far >= 0:
		faults = append(faults, peerFault{"other brokers cannot connect to the advertised address " + addr +
			": name this machine in sluice.peer.advertised, or in the controller listener of advertised.listeners", true})
	case far >= 0 && p.From != "" && config.Local(l.Addr()) && (addr == "" || config.Local(addr)):
		faults = append(faults, peerFault{fmt.Sprintf("this broker listens for peers on loopback (%s), where %s cannot reach it: "+
			"use an address of this machine in %s", l.Addr(), seeds[far], p.From), false})
	}
	if addr != "" && p.Advertised == "" && l.Port != 0 && port != fmt.Sprint(l.Port) {
		faults = append(faults, peerFault{fmt.Sprintf("this broker's entry in controller.quorum.voters or sluice.seeds has a port on which it "+
			"does not listen, so other brokers may not reach it; correct the entry (%s) or the listener (%s), or set sluice.peer.advertised "+
			"if the port is forwarded", addr, l.Addr()), false})
	}
	return faults
}

func (u peerUse) faults(pair tls.Certificate) (faults []peerFault) {
	add := func(certain bool, format string, args ...any) {
		faults = append(faults, peerFault{"TLS between brokers: the certificate in ssl.keystore.* " + fmt.Sprintf(format, args...), certain})
	}
	leaf, now := pair.Leaf, time.Now()
	usage := leaf.ExtKeyUsage
	allows := func(want x509.ExtKeyUsage) bool {
		return len(usage)+len(leaf.UnknownExtKeyUsage) == 0 || slices.Contains(usage, want) || slices.Contains(usage, x509.ExtKeyUsageAny)
	}
	const reissue = "issue it with extendedKeyUsage = serverAuth, clientAuth"
	switch {
	case !allows(x509.ExtKeyUsageServerAuth):
		add(true, "is not valid for servers: %s", reissue)
	case u.asNode && !(slices.Contains(usage, x509.ExtKeyUsageServerAuth) && slices.Contains(usage, x509.ExtKeyUsageClientAuth)):
		add(true, "does not name both usages, which alone tell a broker from a client: %s, or set sluice.peer.secret.file", reissue)
	case u.asClient && !allows(x509.ExtKeyUsageClientAuth):
		add(true, "is not valid for clients, but brokers present it to each other: %s, or set sluice.peer.secret.file and do not set "+
			"ssl.client.auth=required on their listener", reissue)
	}
	if u.host != "" && keystore.VerifyHost(leaf, u.host) != nil {
		add(true, "is not valid for %s, where other brokers connect: add it to subjectAltName, or set sluice.peer.advertised to "+
			"a name in the certificate", u.host)
	}
	verify := x509.VerifyOptions{Roots: u.roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, intermediate := range keystore.Chain(pair)[1:] {
		verify.Intermediates.AddCert(intermediate)
	}
	if now.After(leaf.NotAfter) {
		add(true, "expired at %s: replace it", leaf.NotAfter.Format(time.RFC3339))
	} else if now.Before(leaf.NotBefore) {
		add(true, "is not valid before %s: replace it, or correct the clock", leaf.NotBefore.Format(time.RFC3339))
	} else if _, err := leaf.Verify(verify); err != nil {
		add(false, "is rejected by brokers with this broker's truststore (%v): add its intermediate CAs to the keystore and "+
			"its root CA to ssl.truststore.*, and renew any that has expired", err)
	}
	return faults
}
