package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

// maxAddresses bounds the addresses of one name that are tried.
const maxAddresses = 100

// resolver is a network.Network that looks up names as net.Resolver does.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// target is what a dial connects to. Certificates are verified against addr.
type target struct {
	addr string
	// ip selects one address of the name in addr. If it is zero, a dial sets it to the address that has accepted.
	ip netip.Addr
}

// socket returns the address to dial.
func (t *target) socket() string {
	_, port, err := net.SplitHostPort(t.addr)
	if err != nil || !t.ip.IsValid() {
		return t.addr
	}
	return net.JoinHostPort(t.ip.String(), port)
}

// reached records the address that a name has led to.
func (t *target) reached(conn net.Conn) {
	if remote, ok := conn.RemoteAddr().(*net.TCPAddr); ok && nameIn(t.addr) != "" {
		t.ip = remote.AddrPort().Addr().Unmap()
	}
}

// nameIn returns the host of an address if it is a name, and otherwise "".
func nameIn(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // A dial reports an invalid address.
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	return host
}

// Lookup returns the IP addresses of the name in host:port, for CallAt. It returns none if the host is no name, or if
// Options.Network lacks the method LookupNetIP of net.Resolver.
func (t *TCP) Lookup(ctx context.Context, addr string) ([]netip.Addr, error) {
	names, ok := t.opt.Network.(resolver)
	if t.opt.Network == nil {
		names, ok = net.DefaultResolver, true
	}
	host := nameIn(addr)
	if host == "" || !ok {
		return nil, nil
	}

	ctx, cancel := network.WithTimeout(ctx, t.opt.Clock, dialTime)
	defer cancel()
	found, err := names.LookupNetIP(ctx, "ip", host)

	var ips []netip.Addr
	for _, ip := range found {
		if ip = ip.Unmap(); len(ips) < maxAddresses && !slices.Contains(ips, ip) {
			ips = append(ips, ip)
		}
	}
	return ips, err
}

// connect opens one of the peer's connections. The others follow the control connection to its IP address, so that they
// reach the same process even if the name has moved.
func (p *peer) connect(session context.Context, r role) (net.Conn, welcome, error) {
	if r != roleControl {
		at := *p.reached.Load()
		return p.t.connect(session, &at, r, p.id)
	}

	at := &target{addr: p.address()}
	conn, w, err := p.t.connect(session, at, r, p.id)
	if _, rejected := errors.AsType[refusal](err); rejected && at.ip.IsValid() {
		for _, other := range p.t.alternatives(session, *at) {
			if conn, w, err := p.t.connect(session, &other, r, p.id); err == nil {
				p.reached.Store(&other)
				return conn, w, nil
			}
		}
	}
	if err == nil {
		p.reached.Store(at)
	}
	return conn, w, err
}

// alternatives returns the other addresses of a name that has led to the wrong process. It omits those of the other IP
// version, which lead to the same processes if they work at all.
func (t *TCP) alternatives(ctx context.Context, tried target) (others []target) {
	ips, _ := t.Lookup(ctx, tried.addr) // The caller reports the first error.
	for _, ip := range ips {
		if ip != tried.ip && ip.Is4() == tried.ip.Is4() {
			others = append(others, target{addr: tried.addr, ip: ip})
		}
	}
	return others
}
