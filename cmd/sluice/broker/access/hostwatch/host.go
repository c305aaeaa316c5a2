package hostwatch

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

const checkInterval = 500 * time.Millisecond

// host is a broker's listener, and the open connections to it.
type host struct {
	watcher *watcher
	address string
	conns   map[*conn]struct{} // under watcher.mu
	stop    context.CancelFunc

	waiting  atomic.Int32 // reads and writes in progress
	received atomic.Bool  // since the last check
}

// watch counts its checks instead of reading a clock, so that a pause of this process does not count as silence.
func (h *host) watch(ctx context.Context) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()

	var quiet time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		quiet += checkInterval
		if h.received.Swap(false) || h.waiting.Load() == 0 {
			quiet = 0
		}
		if quiet > 0 && quiet%quietLimit == 0 && h.isDropped(ctx) {
			quiet = 0
			h.giveUp()
		}
		if quiet < quietLimit || h.heard(quietLimit) {
			continue
		}

		quiet = 0
		if h.ignoresProbe(ctx) && !h.heard(probeLimit) {
			h.giveUp()
		}
	}
}

// isDropped asks the cluster, because the kernel of a frozen process, and a proxy, respond for a broker that does not.
func (h *host) isDropped(ctx context.Context) bool {
	w := h.watcher
	if w.dropped == nil {
		return false
	}

	addresses := make(map[string]struct{})
	w.mu.Lock()
	for c := range h.conns {
		addresses[c.dialed] = struct{}{}
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit+w.allowance)
	w.mu.Unlock()
	defer cancel()

	for address := range addresses {
		if w.dropped(ctx, address) {
			return !h.received.Load()
		}
	}
	return false
}

// heard reports whether bytes have arrived since the last check, or an acknowledgement within a period.
func (h *host) heard(within time.Duration) bool {
	h.watcher.mu.Lock()
	defer h.watcher.mu.Unlock()

	for c := range h.conns {
		if acknowledged(c.Conn, within) {
			return true
		}
	}
	return h.received.Load()
}

// ignoresProbe takes the whole limit to return true, even if a router reports at once that the host is unreachable.
func (h *host) ignoresProbe(ctx context.Context) bool {
	h.watcher.mu.Lock()
	limit := probeLimit + h.watcher.allowance
	h.watcher.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	probe, err := network.Dial(ctx, h.watcher.under, net.Dialer{}, h.address)
	if err == nil {
		_ = probe.Close() // Nothing was sent.
	}
	if !isSilence(err) {
		return false
	}

	<-ctx.Done()
	return true
}

// giveUp also fails the idle connections, each of which would cost the client another wait.
func (h *host) giveUp() {
	w := h.watcher
	w.mu.Lock()
	defer w.mu.Unlock()

	for c := range h.conns {
		at := w.own.vanishedAt(c.dialed)
		if c.opened.After(at) && time.Since(at) < tolerateFor {
			return
		}
	}

	for c := range h.conns {
		w.noteVanished(c.dialed)
		c.abandoned.Store(true)
		if tcp, ok := c.Conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // Otherwise the kernel would deliver an old request if the machine returned.
		}
		_ = c.Conn.Close() // The client may have closed it.
	}
	clear(h.conns)
}

// conn reports its waits and its received bytes to its host.
type conn struct {
	net.Conn
	host      *host
	dialed    string
	opened    time.Time
	abandoned atomic.Bool
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.host.waiting.Add(1)
	defer c.host.waiting.Add(-1)

	n, err := c.Conn.Read(p)
	if n > 0 {
		c.host.received.Store(true)
	}
	return n, c.explain("read", err)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.host.waiting.Add(1)
	defer c.host.waiting.Add(-1)

	n, err := c.Conn.Write(p)
	return n, c.explain("write", err)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.host.watcher.forget(c)
	return c.Conn.Close()
}

// explain gives an abandoned connection the error that its request timeout would have caused.
func (c *conn) explain(op string, err error) error {
	if err == nil || !c.abandoned.Load() {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: c.RemoteAddr(), Err: os.ErrDeadlineExceeded}
}
