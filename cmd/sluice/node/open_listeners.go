package node

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/config"
)

// OpenListeners does not count the lack of TLS on a loopback address that needs a login.
func (h apiNode) OpenListeners() []uses.OpenListener {
	all := h.n.listeners.unsecured()
	if l := h.n.openHTTP; len(l.Addresses) > 0 {
		all = append(all, l)
	}
	return append(all, h.n.clearTextPeers()...)
}

func (c *clientListeners) unsecured() (all []uses.OpenListener) {
	c.mu.Lock()
	open := maps.Clone(c.open)
	c.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(open)) {
		l := open[name]
		needsLogin := l.UsesSASL() || (l.UsesTLS() && c.config.Layers().TLS(name).ClientAuth == "required")
		if !needsLogin || (!l.UsesTLS() && !config.Local(l.Addr())) {
			all = append(all, uses.OpenListener{Name: name, Addresses: []string{l.Addr()}, Anonymous: !needsLogin, Cleartext: !l.UsesTLS()})
		}
	}
	return all
}

// unsecuredHTTP sums up the open ones among some addresses of the HTTP API and the registry.
func (n *Node) unsecuredHTTP(a admin.Access, addrs []string) uses.OpenListener {
	l := uses.OpenListener{Name: uses.HTTPListener}
	takesPasswords := a.SASL || a.SingleSignOn != nil
	for _, addr := range addrs {
		encrypted := strings.HasPrefix(addr, "https://")
		needsLogin := a.LoginRequired || (encrypted && n.config.Layers().HTTPS().ClientAuth == "required")
		takesRemoteLogins := takesPasswords && !config.Local(addr) && (!a.LoginsUseTLS || slices.Contains(a.ClearText, addr))
		if !needsLogin || (!encrypted && takesRemoteLogins) {
			l.Addresses = append(l.Addresses, addr)
			l.Anonymous = l.Anonymous || !needsLogin
			l.Cleartext = l.Cleartext || !encrypted
		}
	}
	return l
}
