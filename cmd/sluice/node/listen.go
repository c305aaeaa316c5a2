package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// serve binds the listeners and lets clients in.
func (n *Node) serve(ctx context.Context) error {
	n.serveReports()
	if n.cluster != nil {
		n.advertise.registered = n.endpoints()
	}
	cfg := n.config.Broker()
	o := server.Options{
		MaxRequestBytes: cfg.MaxRequestBytes, IdleTimeout: cfg.IdleTimeout,
		MaxConns: cfg.MaxConns, MaxConnsPerIP: cfg.MaxConnsPerIP, MaxConnsOf: n.connLimitsOf(cfg),
		InflightBytes: max(cfg.InflightBytes, 0),
		SendBuffer:    cfg.SendBuffer, RecvBuffer: cfg.ReceiveBuffer,
		Clock: n.o.Machine.clock(), Network: n.o.Machine.Network, Logger: n.o.Logger.With("component", "server"), Handler: n.broker,
		Observer: &n.connections, OnHandshakeFailure: n.broker.HandshakeFailed, ThrottleAddress: n.broker.ThrottleAddress,
		OnRejection: n.broker.ConnectionRejected,
		// A share consumer is silent while it works on its records.
		Pinned: func(c *server.Conn) bool { return n.broker.Shares != nil && n.broker.Shares.NeedsConn(c.ID()) },
	}
	s, err := server.New(o)
	if err != nil {
		return err
	}
	n.serverMu.Lock()
	n.server = s
	n.applyCapacityLocked()
	n.serverMu.Unlock()
	if n.config.Broker() != cfg { // changed while the server was being created
		n.applyConnLimits()
	}
	if err := n.applyDeclared(ctx); err != nil {
		return errors.Join(err, s.Close())
	}
	var shared sharedPort
	if n.cluster != nil {
		shared = n.cluster.shared
	}
	n.watchCredentials(s)
	n.listeners.reloaded = func() {
		n.broker.EndRevokedSessions(s.OpenConns())
		n.admin.EndRevokedSessions()
	}
	n.listeners.startRetries(n.progress.Load().tasks, n.store.Jobs())
	if err := n.listeners.start(s, shared); err != nil {
		return errors.Join(err, s.Close())
	}
	n.stranded.server.Store(s)
	n.serving = true
	n.listened = s.Addrs()
	if l, ok := n.o.Static.ControllerListener(); ok && !n.o.Static.IsDedicatedController() {
		delete(n.listened, l.Name)
	}
	further, _ := n.o.Static.FurtherControllerListeners()
	for _, l := range further {
		delete(n.listened, l.Name)
	}
	n.advertise.bound(n.listened)
	return nil
}

// applyConnLimits passes the current connection limits to the server, if there is one yet.
func (n *Node) applyConnLimits() {
	n.serverMu.Lock()
	defer n.serverMu.Unlock()
	if cfg := n.config.Broker(); n.server != nil {
		n.server.SetConnLimits(cfg.MaxConns, cfg.MaxConnsPerIP, n.connLimitsOf(cfg))
	}
}

// connLimitsOf gives the addresses that max.connections.per.ip.overrides names, by number or by name.
func (n *Node) connLimitsOf(cfg *config.Broker) map[netip.Addr]int {
	of := make(map[netip.Addr]int)
	for host, limit := range cfg.MaxConnsPerIPExcept {
		all := []string{host}
		if _, err := netip.ParseAddr(host); err != nil {
			if all, err = net.LookupHost(host); err != nil {
				n.o.Logger.Warn("failed to resolve a host in max.connections.per.ip.overrides; its override is ignored; fix the name or use an IP address",
					"host", host, "error", err)
			}
		}
		for _, a := range all {
			if ip, err := netip.ParseAddr(a); err == nil {
				of[ip.Unmap().WithZone("")] = limit
			}
		}
	}
	return of
}

// endpoints are the addresses that the metadata keeps of this broker.
func endpoints(cfg *config.Broker) []meta.Endpoint {
	var es []meta.Endpoint
	for _, l := range cfg.Advertised {
		es = append(es, meta.Endpoint{Listener: l.Name, Protocol: l.Protocol, Host: l.Host, Port: l.Port})
	}
	return es
}

// advertiser answers "where does this client reach the broker". An advertised.listeners value
// always wins; without one the answer is chosen for each connection: the name that a TLS client asked
// for, since the certificate is checked against it, then the name for Kerberos, and otherwise what surroundings.hostFor says.
type advertiser struct {
	explicit map[string]config.Listener
	ports    map[string]int32
	network  surroundings
	hosts    map[string]string // that the listeners are bound to
	keys     *keyring
	logins   *authn.Service

	registered []meta.Endpoint // by which the other brokers name this one
}

func newAdvertiser(cfg *config.Broker, keys *keyring, logins *authn.Service) *advertiser {
	a := &advertiser{
		explicit: make(map[string]config.Listener), network: readSurroundings(), hosts: make(map[string]string), keys: keys, logins: logins,
	}
	for _, l := range cfg.Listeners {
		a.hosts[l.Name] = l.Host
	}
	for _, l := range cfg.Advertised {
		a.explicit[l.Name] = l
	}
	return a
}

// bound takes in the ports that the listeners got; it is called before clients are answered.
func (a *advertiser) bound(addrs map[string]net.Addr) {
	ports := make(map[string]int32, len(addrs))
	for name, addr := range addrs {
		if t, ok := addr.(*net.TCPAddr); ok {
			ports[name] = int32(t.Port)
		}
	}
	a.ports = ports
}

// address gives host and port for a client on c.
func (a *advertiser) address(c *server.Conn) (string, int32) {
	name := c.Listener().Name
	if l, ok := a.explicit[name]; ok && l.Host != "" {
		port := l.Port
		if port == 0 {
			port = a.localPort(c)
		}
		return l.Host, port
	}
	peer, _ := c.RemoteAddr().(*net.TCPAddr)
	local, _ := c.LocalAddr().(*net.TCPAddr)
	if peer == nil || local == nil {
		return "localhost", a.localPort(c)
	}
	if state := c.TLS(); state != nil {
		if state.ServerName != "" {
			return state.ServerName, int32(local.Port)
		}
		if host := a.certifiedName(name, local.IP); host != "" {
			return host, int32(local.Port)
		}
	}
	if host := a.logins.Listener(name).KerberosHost(a.hosts[name]); host != "" {
		return host, int32(local.Port)
	}
	host := a.network.hostFor(a.hosts[name], peer.IP, local.IP)
	if host == local.IP.String() && c.TLS() == nil {
		host = cmp.Or(a.registeredName(name, local.IP), host)
	}
	return host, int32(local.Port)
}

// registeredName returns the host by which the other brokers name a listener, if that stands for the local address.
// franz-go closes its connections to a broker whenever a response changes the broker's host, which ends share sessions.
func (a *advertiser) registeredName(listener string, local net.IP) string {
	for _, e := range a.registered {
		standsForLocal := e.Host == a.hosts[listener] || (e.Host == "localhost" && local.Equal(net.IPv4(127, 0, 0, 1)))
		if e.Listener == listener && standsForLocal && net.ParseIP(e.Host) == nil {
			return e.Host
		}
	}
	return ""
}

// certifiedName returns the listener's host name if its certificate is valid for that name but not for the local address.
// Java sends no server name for a host without a dot, such as localhost.
func (a *advertiser) certifiedName(listener string, local net.IP) string {
	host := a.hosts[listener]
	if host == "" && local.IsLoopback() {
		host = "localhost"
	}
	if host == "" || !a.keys.certifies(listener, host) || a.keys.certifies(listener, local.String()) {
		return ""
	}
	return host
}

func (a *advertiser) localPort(c *server.Conn) int32 {
	if t, ok := c.LocalAddr().(*net.TCPAddr); ok {
		return int32(t.Port)
	}
	_, port, err := net.SplitHostPort(c.LocalAddr().String())
	if err != nil {
		return 0
	}
	p, err := strconv.ParseInt(port, 10, 32)
	if err != nil {
		return 0
	}
	return int32(p)
}
