package httpserver

import (
	"cmp"
	"net"
	"net/netip"
	"sync"
	"time"
)

// port is a listener with a limit on its connections. At the limit it closes an idle connection, or else one of the
// address that has the most, which can be the new connection. No address can therefore lock out another.
type port struct {
	net.Listener
	limit        int
	writeTimeout time.Duration
	dropped      func(*conn)

	mu     sync.Mutex
	open   map[*conn]struct{}
	byAddr map[netip.Addr]int
}

func newPort(l net.Listener, limit int, writeTimeout time.Duration, dropped func(*conn)) *port {
	return &port{
		Listener: l, limit: limit, writeTimeout: writeTimeout, dropped: dropped,
		open: map[*conn]struct{}{}, byAddr: map[netip.Addr]int{},
	}
}

func (p *port) Accept() (net.Conn, error) {
	for {
		raw, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: raw, port: p, addr: parseAddr(raw.RemoteAddr().String()), activity: waiting, since: time.Now()}
		victim := p.add(c)
		if victim != nil {
			p.dropped(victim)
			_ = victim.Close()
		}
		if victim != c {
			return c, nil
		}
	}
}

// add returns the connection to close, if the port is over its limit.
func (p *port) add(c *conn) (victim *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[c] = struct{}{}
	p.byAddr[c.addr]++
	if p.limit == 0 || len(p.open) <= p.limit {
		return nil
	}
	victim, lowest := c, p.claimOf(c)
	for other := range p.open {
		if claim := p.claimOf(other); claim.compare(lowest) < 0 {
			victim, lowest = other, claim
		}
	}
	return victim
}

func (p *port) remove(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.open[c]; !open {
		return
	}
	delete(p.open, c)
	if p.byAddr[c.addr]--; p.byAddr[c.addr] == 0 {
		delete(p.byAddr, c.addr)
	}
}

// claim ranks connections: the lowest is closed first.
type claim struct {
	activity activity
	since    time.Time
	siblings int // the connections of the same address
}

func (p *port) claimOf(c *conn) claim {
	activity, since := c.state()
	return claim{activity, since, p.byAddr[c.addr]}
}

func (a claim) compare(b claim) int {
	return cmp.Or(
		cmp.Compare(min(a.activity, waiting), min(b.activity, waiting)), // idle first
		cmp.Compare(b.siblings, a.siblings),
		cmp.Compare(a.activity, b.activity),
		a.since.Compare(b.since),
	)
}
