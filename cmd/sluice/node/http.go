package node

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// httpAccess translates the security settings for the HTTP listeners.
func (n *Node) httpAccess(h config.HTTP) (admin.Access, error) {
	cfg, static := n.config.Broker(), n.o.Static
	provider, err := sso.Load(static, clock.System, n.o.Machine.Network, n.o.Logger)
	if err != nil {
		return admin.Access{}, err
	}
	required := authn.Required(static) || provider != nil
	maxConns, _ := n.httpConns()
	a := admin.Access{
		SingleSignOn:  provider,
		SASL:          slices.ContainsFunc(cfg.Listeners, config.Listener.UsesSASL) || static.IsDedicatedController() && n.authn.HasUsers(),
		LoginRequired: required && !h.AllowAnonymous,
		ReadOnly:      static.Get("sluice.http.read.only") == "true",
		ACLs:          static.Authorization().Enabled,
		Transactions:  h.Transactions, AllowedHosts: h.AllowedHosts, OwnHosts: ownHosts(cfg, h),
		MaxConns:        maxConns,
		MaxFailedLogins: int(n.config.Layers().BrokerNumber("sluice.http.max.failed.logins")),
		WriteTimeout:    units.Duration(n.config.Layers().BrokerNumber("sluice.http.write.timeout.ms"), time.Millisecond),
		Metrics:         static.Get("sluice.http.metrics"),

		AllowMissingCertificate: static.Get("sluice.http.allow.missing.certificate") == "true",
		AllowRemote:             static.Get("sluice.console.allow.remote") == "true",
		LoginsUseTLS:            loginsUseTLS(static, cfg),
		ClearText:               h.ClearText,
		ContainerHost:           containerHost(),
	}
	if provider != nil {
		a.OwnHosts = append(a.OwnHosts, provider.Console().Hostname())
	}
	if authn.Required(static) && h.AllowAnonymous {
		n.o.Logger.Warn("sluice.http.allow.anonymous=true: HTTP callers need no credentials, although Kafka clients do; unset it to require a login")
	}
	for _, addr := range slices.Concat(h.Listeners, h.RegistryListeners) {
		takesLogins := a.SASL && (!a.LoginsUseTLS || slices.Contains(h.ClearText, addr))
		if takesLogins && !strings.HasPrefix(addr, "https://") && !config.Local(addr) {
			n.o.Logger.Warn("HTTP passwords and tokens are sent unencrypted; use https:// in sluice.http.listeners, or move "+
				"the address to sluice.http.monitoring.listeners", "addr", addr)
		}
	}
	if !h.UsesTLS() {
		return a, nil
	}
	source, err := n.keys.open(httpKeys, (*config.Layers).HTTPS)
	if err != nil {
		return a, fmt.Errorf("HTTPS: %w", err)
	}
	rules, err := authn.RulesFor(static, h.MappingListener)
	a.TLS = source.ServerConfig()
	a.Principal = func(certificate *x509.Certificate) (string, error) {
		if n.config.Layers().HTTPS().CertificateIsNoLogin {
			return "", nil
		}
		return rules.Principal(certificate)
	}
	return a, err
}

// loginsUseTLS reports whether a Kafka listener encrypts logins, and none takes them in clear text from another machine.
func loginsUseTLS(static *config.Static, cfg *config.Broker) bool {
	if own, ok := static.ControllerListener(); ok && static.IsDedicatedController() {
		return own.UsesTLS()
	}

	encrypted := func(l config.Listener) bool { return l.UsesSASL() && l.UsesTLS() }
	exposed := func(l config.Listener) bool { return l.UsesSASL() && !l.UsesTLS() && !config.Local(l.Addr()) }
	return slices.ContainsFunc(cfg.Listeners, encrypted) && !slices.ContainsFunc(cfg.Listeners, exposed)
}

// containerHost returns the zero address outside a container.
func containerHost() netip.Addr {
	network := readSurroundings()
	if !network.inContainer {
		return netip.Addr{}
	}
	gateway, _ := netip.AddrFromSlice(network.gateway)
	return gateway.Unmap()
}

// ownHosts returns the names of this broker.
func ownHosts(cfg *config.Broker, h config.HTTP) []string {
	var hosts []string
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	for _, l := range slices.Concat(cfg.Listeners, cfg.Advertised) {
		hosts = append(hosts, l.Host)
	}
	for _, addr := range slices.Concat(h.Listeners, h.MonitoringListeners, h.RegistryListeners) {
		if host, _, err := net.SplitHostPort(strings.TrimPrefix(addr, "https://")); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
