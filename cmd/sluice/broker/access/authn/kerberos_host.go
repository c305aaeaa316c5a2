package authn

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/controller/config"
)

// KerberosHost returns the host to advertise by default for a listener that is bound to a host, or "" without GSSAPI.
// Clients request a ticket for that name, so it must not depend on the connection.
func (l *Listener) KerberosHost(bound string) string {
	i := slices.IndexFunc(l.Mechanisms, func(m Mechanism) bool { return m.Name == kerberos.Mechanism })
	switch {
	case i < 0:
		return ""
	case bound == "" || net.ParseIP(bound).IsUnspecified():
		return l.Mechanisms[i].host
	}
	return bound
}

// chooseKerberosHost replaces the principal's host in m by the default to advertise, and warns if clients get another name.
func (l *loader) chooseKerberosHost(settings scope, listener config.Listener, broker *config.Broker, m *Mechanism) {
	ofPrincipal := m.host
	spansMachines := slices.ContainsFunc(broker.Peer.Seeds, func(seed string) bool { return !config.Local(seed) })
	if machine, err := os.Hostname(); err == nil && ofPrincipal != "" && spansMachines {
		m.host = hostInCluster(ofPrincipal, machine)
	}

	host := l.service.listeners[listener.Name].KerberosHost(listener.Host)
	for _, a := range broker.Advertised {
		if a.Name == listener.Name {
			host = cmp.Or(a.Host, host)
		}
	}

	if ofPrincipal != "" && !strings.EqualFold(host, ofPrincipal) { // An account in Active Directory can have any host's name.
		l.warn(settings, "advertised.listeners", fmt.Sprintf("the advertised host is %q, but the Kerberos principal's is %q; "+
			"unless both names have the same keys, clients that do not resolve one to the other cannot log in", host, ofPrincipal))
	}
}

// hostInCluster takes the principal's host only if it is a name of this machine. A principal that was copied from another
// broker's file would otherwise send all clients and peers to that broker.
func hostInCluster(ofPrincipal, machine string) string {
	principalLabel, _, _ := strings.Cut(ofPrincipal, ".")
	machineLabel, _, _ := strings.Cut(machine, ".")
	if strings.EqualFold(principalLabel, machineLabel) {
		return ofPrincipal
	}
	return machine
}
