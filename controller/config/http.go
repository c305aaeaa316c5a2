package config

import (
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// httpsListener is the name under which listener.name.<listener>.ssl.* configures the HTTP listeners.
const httpsListener = "HTTPS"

// HTTP is the sluice.http.* settings. An address is host:port, or https://host:port for TLS.
type HTTP struct {
	Listeners []string
	// MonitoringListeners serve only health and metrics.
	MonitoringListeners []string
	// RegistryListeners serve the schema registry.
	RegistryListeners []string
	// ClearText has those of Listeners and RegistryListeners that are written with http://, which permits logins without TLS.
	ClearText []string
	// Transactions is local, all or none.
	Transactions   string
	AllowedHosts   []string
	AllowAnonymous bool
	// MappingListener is the listener whose ssl.principal.mapping.rules apply to client certificates.
	MappingListener string
	// BasePath precedes the console's links. It is empty, or starts with a slash and does not end with one.
	BasePath string
}

var (
	basePath = regexp.MustCompile(`^(/\w[\w.~-]*)*/?$`)
	// routePath matches the listeners' own routes, which stay available without the base path.
	routePath = regexp.MustCompile(`^/(api|assets|brokers|clients|debug|docs|groups|livez|login|logout|metrics|mirrors|object-storage|` +
		`queues|readyz|schemas|security|topics|topics-new|topics-unused|transactions)(/|$)`)
)

func checkBasePath(name, value string) error {
	if !basePath.MatchString(value) {
		return invalid(name, value, "Expected a path such as /sluice, with letters, digits and the characters _.~-")
	}
	if routePath.MatchString(value) {
		return invalid(name, value, "The path starts with one of the broker's own routes; choose another, such as /sluice")
	}
	return nil
}

// HTTP returns the settings of the HTTP listeners.
func (s *Static) HTTP() HTTP {
	h := HTTP{
		Listeners:           s.httpAddrs("sluice.http.listeners"),
		MonitoringListeners: s.httpAddrs("sluice.http.monitoring.listeners"),
		RegistryListeners:   s.httpAddrs(RegistryListenersKey),
		Transactions:        s.Get("sluice.http.transactions"),
		AllowedHosts:        splitList(s.Get("sluice.http.allowed.hosts")),
		AllowAnonymous:      s.Get("sluice.http.allow.anonymous") == "true",
		MappingListener:     httpsListener,
		BasePath:            strings.TrimSuffix(s.Get("sluice.http.base.path"), "/"),
	}
	for _, item := range slices.Concat(splitList(s.Get("sluice.http.listeners")), splitList(s.Get(RegistryListenersKey))) {
		if addr := httpAddr(item); addr != item {
			h.ClearText = append(h.ClearText, addr)
		}
	}
	if _, own := s.values[listenerPrefix(httpsListener)+"ssl.principal.mapping.rules"]; !own {
		h.MappingListener, _ = s.httpsParent()
	}
	return h
}

func (s *Static) httpAddrs(key string) []string {
	addrs := splitList(s.Get(key))
	for i := range addrs {
		addrs[i] = httpAddr(addrs[i])
	}
	return addrs
}

func httpAddr(item string) string { return strings.TrimPrefix(item, "http://") }

// UsesTLS reports whether any address uses TLS.
func (h HTTP) UsesTLS() bool {
	return slices.ContainsFunc(slices.Concat(h.Listeners, h.MonitoringListeners, h.RegistryListeners), func(addr string) bool {
		return strings.HasPrefix(addr, "https://")
	})
}

// httpsParent returns the listener whose TLS settings HTTPS inherits: the first that identifies clients by
// certificate, or else the first that uses TLS.
func (s *Static) httpsParent() (name string, identifiesClients bool) {
	set, _ := s.listeners()
	name = httpsListener
	for _, l := range set.client {
		if l.Protocol == "SSL" && s.tls(l.Name).ClientAuth != "none" {
			return l.Name, true
		}
		if strings.HasSuffix(l.Protocol, "SSL") && name == httpsListener {
			name = l.Name
		}
	}
	return name, false
}

// HTTPS returns the current TLS settings of the HTTP listeners. By default the handshake needs no client certificate,
// because probes have none. It asks for one if a Kafka listener accepts it as a login, or requires it with a password.
func (l *Layers) HTTPS() TLS {
	parent, identifiesClients := l.static.httpsParent()
	t := l.tlsWithPrefixes(listenerPrefix(httpsListener), listenerPrefix(parent), "")
	t.Listener = httpsListener
	if _, own := l.own(listenerPrefix(httpsListener) + "ssl.client.auth"); own {
		return t
	}
	if t.ClientAuth = "requested"; identifiesClients {
		return t
	}
	t.CertificateIsNoLogin = true
	set, _ := l.static.listeners()
	if own, ok := l.static.ControllerListener(); ok && l.static.IsDedicatedController() {
		set.client = []Listener{own}
	}
	for _, listener := range set.client {
		if listener.Protocol == "SASL_SSL" && l.TLS(listener.Name).ClientAuth == "required" {
			strict := l.tlsWithPrefixes(listenerPrefix(httpsListener), listenerPrefix(listener.Name), "")
			t.TruststoreFile, t.Trust, t.TruststorePassword = strict.TruststoreFile, strict.Trust, strict.TruststorePassword
			t.truststoreType = strict.truststoreType
			return t
		}
	}
	t.ClientAuth = "none"
	return t
}

func (s *Static) checkHTTP() error {
	for _, key := range []string{"sluice.http.listeners", "sluice.http.monitoring.listeners", RegistryListenersKey} {
		for _, addr := range s.httpAddrs(key) {
			_, port, err := net.SplitHostPort(strings.TrimPrefix(addr, "https://"))
			if err == nil {
				_, err = strconv.ParseUint(port, 10, 16)
			}
			if err != nil {
				return invalid(key, addr, "not host:port or https://host:port")
			}
		}
	}
	h := s.HTTP()
	for _, host := range h.AllowedHosts {
		if host != "*" && net.ParseIP(host) == nil && strings.ContainsAny(strings.TrimPrefix(host, "*."), ":/* ") {
			return invalid("sluice.http.allowed.hosts", host, "expected a host name without scheme or port, *.domain, or *")
		}
	}
	if h.UsesTLS() {
		return NewLayers(s, nil, nil).HTTPS().check()
	}
	return nil
}
