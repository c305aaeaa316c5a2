package admin

import (
	"net"
	"net/http"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

const clearTextDenied = "this port has no TLS, so it takes no login from another machine: write its address on the broker as " +
	"https://HOST:PORT, or as http://HOST:PORT to accept passwords in clear text"

// proxyHeaders are those that reverse proxies add.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// isLocal reports whether a request was made on this machine. A tunnel, such as kubectl port-forward, counts as that.
func isLocal(r *http.Request) bool {
	return overLoopback(r) && loopback(hostOf(r)) && !isForwarded(r)
}

// overLoopback tests both ends of a connection. A service mesh passes remote calls on from a loopback address, but to
// the address that the caller has dialed.
func overLoopback(r *http.Request) bool {
	own, known := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return loopback(r.RemoteAddr) && (!known || loopback(own.String()))
}

// isForwarded reports whether a request shows the traces of a proxy. The only trace of a bare proxy_pass in nginx is HTTP/1.0.
func isForwarded(r *http.Request) bool {
	return !r.ProtoAtLeast(1, 1) || slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header[name]) > 0 })
}

// trustsAnonymous reports whether an anonymous caller has the rights of a local one.
func (a *Access) trustsAnonymous(r *http.Request) bool {
	return isLocal(r) || (a.AllowRemote && overLoopback(r))
}

// localAdvice tells an anonymous caller how to get the rights of a local one.
func localAdvice(r *http.Request) string {
	if overLoopback(r) {
		return "anonymous callers must connect to localhost without a proxy: log in, or set sluice.console.allow.remote=true"
	}
	return "anonymous callers must connect to localhost: log in"
}

// exposesLogin reports whether a password would cross the network in clear text, although the Kafka listeners protect it.
// A proxy on this machine may have ended TLS. A container's host reaches a published port through the gateway's address.
func (s *Server) exposesLogin(r *http.Request) bool {
	a := &s.o.Access
	protected := a.LoginsUseTLS || s.brokerListeners().loginsUseTLS
	if !a.SASL || !protected || r.TLS != nil || loopback(r.RemoteAddr) {
		return false
	}
	if loopback(hostOf(r)) && a.ContainerHost.IsValid() && httpserver.AddrOf(r) == a.ContainerHost {
		return false
	}

	own, known := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !known {
		return true
	}
	_, permitted := s.clearTextPorts.Load(own.Port)
	return !permitted
}

// replicatesInClearText reports whether the metadata may reach another machine without TLS. Nodes that share a secret
// encrypt as soon as one of their listeners does.
func replicatesInClearText(settings *config.Resolver, nodes []*meta.Node) bool {
	peer, _ := settings.Static().Peer() // The start has checked it.
	servesTLS := settings.Static().UsesTLS() || slices.ContainsFunc(settings.Broker().Listeners, config.Listener.UsesTLS)
	sharesSecret := peer.SecretFile != "" || peer.SASL != nil
	if len(nodes) < 2 || peer.TLS != nil || (servesTLS && sharesSecret) {
		return false
	}
	return slices.ContainsFunc(nodes, func(n *meta.Node) bool { return !config.Local(n.Peer) })
}
