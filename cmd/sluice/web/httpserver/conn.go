package httpserver

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// writeChunk is the part of a response that has one Options.WriteTimeout.
const writeChunk = 256 << 10

// activity is what a connection does. A full port closes connections in this order.
type activity int

const (
	idle    activity = iota // between two requests
	waiting                 // for its client to send or to read
	working                 // in a handler
)

// conn is a client's connection, below TLS.
type conn struct {
	net.Conn
	port    *port
	addr    netip.Addr
	charged atomic.Bool // to connection_creation_rate

	mu       sync.Mutex
	activity activity
	since    time.Time
	waited   time.Duration // the sum of the finished waits
	// The earlier of the two deadlines applies. The zero value is none.
	userDeadline, chunkDeadline time.Time
}

type connKey struct{}

func unwrap(c net.Conn) *conn {
	if session, ok := c.(*tls.Conn); ok {
		c = session.NetConn()
	}
	return c.(*conn)
}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, unwrap(c))
}

// connOf returns the connection of a request. A request that did not come from a port gets one that never waits.
func connOf(r *http.Request) *conn {
	if c, ok := r.Context().Value(connKey{}).(*conn); ok {
		return c
	}
	return &conn{addr: AddrOf(r), activity: working}
}

// enter sets the activity and returns the previous one.
func (c *conn) enter(next activity) activity {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous, now := c.activity, time.Now()
	if previous == next {
		return previous
	}
	if previous == waiting {
		c.waited += now.Sub(c.since)
	}
	c.activity, c.since = next, now
	return previous
}

func (c *conn) state() (activity, time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.activity, c.since
}

// totalWait returns how long the connection has waited for its client.
func (c *conn) totalWait() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.activity == waiting {
		return c.waited + time.Since(c.since)
	}
	return c.waited
}

func (c *conn) Write(b []byte) (written int, err error) {
	defer c.enter(c.enter(waiting))
	for written < len(b) && err == nil {
		if timeout := c.port.writeTimeout; timeout > 0 {
			if err := c.setDeadline(&c.chunkDeadline, time.Now().Add(timeout)); err != nil {
				return written, err
			}
		}
		var n int
		n, err = c.Conn.Write(b[written:min(len(b), written+writeChunk)])
		written += n
	}
	return written, err
}

func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.userDeadline, t) }

func (c *conn) setDeadline(which *time.Time, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	*which = t
	if t = c.userDeadline; t.IsZero() || !c.chunkDeadline.IsZero() && c.chunkDeadline.Before(t) {
		t = c.chunkDeadline
	}
	return c.Conn.SetWriteDeadline(t)
}

// CloseWrite lets net/http deliver a rejection to a client that is still sending.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return tcp.CloseWrite()
	}
	return nil
}

func (c *conn) Close() error {
	c.port.remove(c)
	return c.Conn.Close()
}

// body marks its connection as waiting while a handler reads it.
type body struct {
	io.ReadCloser
	conn *conn
}

func (b *body) Read(p []byte) (int, error) {
	defer b.conn.enter(b.conn.enter(waiting))
	return b.ReadCloser.Read(p)
}
