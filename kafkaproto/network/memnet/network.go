package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Latency is the time that bytes take in one direction, unless Network.SetLatencies lengthens it.
const Latency = time.Millisecond

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Network connects hosts. Its lock guards them, their listeners and their connections.
type Network struct {
	mu        sync.Mutex
	changed   sync.Cond // a link, a host or a listener
	listeners []*listener
	conns     map[*conn]struct{}
	cut       map[[2]string]bool
	traffic   map[[2]string]Traffic
	lastPort  uint16
	latencies func(from, to string) time.Duration // nil if every link has Latency
	rates     func(from, to string) float64       // nil if no link has a limit
}

// New returns a network without hosts.
func New() *Network {
	n := &Network{conns: map[*conn]struct{}{}, cut: map[[2]string]bool{}, traffic: map[[2]string]Traffic{}, lastPort: 20000}
	n.changed.L = &n.mu
	return n
}

// FreePort returns a port that it has not returned before.
func (n *Network) FreePort() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastPort++
	return int(n.lastPort)
}

// Traffic counts the writes from one host name to another, and their bytes.
type Traffic struct{ Writes, Bytes int }

// TakeTraffic returns the traffic since its last call, by sender and receiver.
func (n *Network) TakeTraffic() (since map[[2]string]Traffic) {
	n.mu.Lock()
	defer n.mu.Unlock()
	since, n.traffic = n.traffic, map[[2]string]Traffic{}
	return since
}

// SetCut cuts or heals the direction from one host name to another. Bytes and connection attempts wait until it is healed.
func (n *Network) SetCut(from, to string, cut bool) {
	n.change(func() { n.cut[[2]string{from, to}] = cut })
}

// SetLatencies gives each direction between two host names its own latency, of at least Latency. Bytes that are already on
// their way keep their time of arrival. The network calls latencies under its lock.
func (n *Network) SetLatencies(latencies func(from, to string) time.Duration) {
	n.change(func() { n.latencies = latencies })
}

// SetRates limits each direction between two host names to some bytes per second, or not at all with 0. The limited links of
// a host share the time of its one interface. The network calls rates under its lock.
func (n *Network) SetRates(rates func(from, to string) float64) {
	n.change(func() { n.rates = rates })
}

func (n *Network) rate(from, to *Host) float64 {
	if n.rates == nil {
		return 0
	}
	return n.rates(from.name, to.name)
}

func (n *Network) latency(from, to *Host) time.Duration {
	if n.latencies == nil {
		return Latency
	}
	return max(Latency, n.latencies(from.name, to.name))
}

// awaitHandshake waits for what distance adds to the round trip of TCP's handshake, or for the end of ctx.
func (h *Host) awaitHandshake(ctx context.Context, addr netip.AddrPort) {
	n := h.net
	var added time.Duration
	n.mu.Lock()
	if l := n.find(addr); l != nil {
		added = n.latency(h, l.host) + n.latency(l.host, h) - 2*Latency
	}
	n.mu.Unlock()

	if added > 0 {
		select {
		case <-time.After(added):
		case <-ctx.Done():
		}
	}
}

func (n *Network) change(apply func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	apply()
	n.changed.Broadcast()
	for c := range n.conns {
		c.wake.Broadcast()
	}
}

func (n *Network) isCut(from, to *Host) bool {
	return len(n.cut) > 0 && n.cut[[2]string{from.name, to.name}]
}

// onDone wakes the waiters of a condition when ctx ends.
func onDone(ctx context.Context, c *sync.Cond) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		c.L.Lock()
		defer c.L.Unlock()
		c.Broadcast()
	})
}

// Host is the view of one process. It implements network.Network.
type Host struct {
	net          *Network
	name         string
	paused, dead bool
	sentBy       time.Time // when its interface will be idle
}

// Host adds a process. Cut links apply to the name, so they outlast a restart.
func (n *Network) Host(name string) *Host { return &Host{net: n, name: name} }

// SetPaused stops or resumes the host's accepts and reads. Connections to it still succeed, as the kernel completes them.
func (h *Host) SetPaused(paused bool) { h.net.change(func() { h.paused = paused }) }

// Kill closes the host's listeners and connections, and rejects new ones.
func (h *Host) Kill() {
	h.net.change(func() {
		h.dead, h.paused = true, false
		for _, l := range slices.Clone(h.net.listeners) {
			if l.host == h {
				l.close()
			}
		}
		for c := range h.net.conns {
			if c.host == h {
				c.close()
			}
		}
	})
}

// resolve knows IP addresses, localhost and the machine's name. An empty host means all addresses.
func resolve(address string) (netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: portText}
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		switch own, _ := os.Hostname(); {
		case host == "":
			ip = netip.IPv6Unspecified()
		case host == "localhost" || strings.EqualFold(host, own):
			ip = loopback
		default:
			return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), nil
}

// noSocket lets a Control function check an address, and ignores its socket options.
type noSocket struct{ syscall.RawConn }

func (noSocket) Control(func(fd uintptr)) error { return nil }

func prepare(op, address string, control func(network, address string, c syscall.RawConn) error) (netip.AddrPort, error) {
	addr, err := resolve(address)
	if err == nil && control != nil {
		err = control("tcp", addr.String(), noSocket{})
	}
	if err != nil {
		return addr, &net.OpError{Op: op, Net: "tcp", Err: err}
	}
	return addr, nil
}

func opError(op string, addr netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: err}
}

// find returns the listener that overlaps an address, or nil.
func (n *Network) find(addr netip.AddrPort) *listener {
	for _, l := range n.listeners {
		if l.addr.Port() == addr.Port() && (l.addr == addr || l.addr.Addr().IsUnspecified() || addr.Addr().IsUnspecified()) {
			return l
		}
	}
	return nil
}

// Listen implements network.Network.
func (h *Host) Listen(config net.ListenConfig, address string) (net.Listener, error) {
	addr, err := prepare("listen", address, config.Control)
	if err != nil {
		return nil, err
	}
	if addr.Port() == 0 {
		addr = netip.AddrPortFrom(addr.Addr(), uint16(h.net.FreePort()))
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	switch {
	case h.dead:
		return nil, opError("listen", addr, net.ErrClosed)
	case !addr.Addr().IsLoopback() && !addr.Addr().IsUnspecified():
		return nil, opError("listen", addr, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL))
	case h.net.find(addr) != nil:
		return nil, opError("listen", addr, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	l := &listener{host: h, addr: addr}
	h.net.listeners = append(h.net.listeners, l)
	return l, nil
}

// Dial implements network.Network.
func (h *Host) Dial(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error) {
	addr, err := prepare("dial", address, dialer.Control)
	if err != nil {
		return nil, err
	}
	if addr.Addr().IsUnspecified() {
		addr = netip.AddrPortFrom(loopback, addr.Port())
	}
	if dialer.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialer.Timeout)
		defer cancel()
	}
	source := loopback
	if local, ok := dialer.LocalAddr.(*net.TCPAddr); ok {
		source = local.AddrPort().Addr().Unmap()
	}
	time.Sleep(Latency) // A refusal takes time too, so that a retry loop lets the clock advance.
	h.awaitHandshake(ctx, addr)
	n := h.net
	defer onDone(ctx, &n.changed)()
	n.mu.Lock()
	defer n.mu.Unlock()
	for ; ; n.changed.Wait() {
		switch l := n.find(addr); {
		case ctx.Err() != nil:
			return nil, opError("dial", addr, ctx.Err())
		case h.dead || !addr.Addr().IsLoopback():
			return nil, opError("dial", addr, os.NewSyscallError("connect", syscall.ENETUNREACH))
		case h.paused:
		case l == nil:
			return nil, opError("dial", addr, os.NewSyscallError("connect", syscall.ECONNREFUSED))
		case !n.isCut(h, l.host) && !n.isCut(l.host, h):
			return l.connect(h, source, addr), nil
		}
	}
}

type listener struct {
	host     *Host
	addr     netip.AddrPort
	backlog  []*conn
	accepted int
	closed   bool
}

// connect returns the client's end of a new connection.
func (l *listener) connect(from *Host, source netip.Addr, addr netip.AddrPort) *conn {
	l.accepted++
	client, server := newConn(from, netip.AddrPortFrom(source, uint16(32768+l.accepted%28000))), newConn(l.host, addr)
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	l.host.net.changed.Broadcast()
	return client
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.host.paused) {
		n.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", l.addr, net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	n := l.host.net
	for _, c := range l.backlog {
		c.close()
	}
	l.closed, l.backlog = true, nil
	n.listeners = slices.DeleteFunc(n.listeners, func(other *listener) bool { return other == l })
	n.changed.Broadcast()
}
