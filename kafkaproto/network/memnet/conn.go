package memnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// window bounds the bytes that were written to one end and not yet read at the other.
const window = 4 << 20

// On a link with a rate, a connection queues at most linkTurn of bytes at a time, so that connections share it as with TCP.
const linkTurn = 5 * time.Millisecond

// packet is bytes on their way, or else the end of the stream.
type packet struct {
	arrival time.Time
	data    []byte
	end     error // io.EOF, or ECONNRESET
}

// conn is one end of a connection.
type conn struct {
	host *Host
	addr netip.AddrPort
	peer *conn
	wake sync.Cond

	incoming []packet
	unread   int
	arrived  *time.Timer // wakes the reader for the first packet

	sentBy time.Time   // when its last bytes will have left a link with a rate
	sent   *time.Timer // wakes the writer then

	readBy, writeBy deadline
	closed, ended   bool      // ended: this end has sent the end of the stream
	brokenAt        time.Time // from then on, writes fail because the peer has closed
}

func newConn(h *Host, addr netip.AddrPort) *conn {
	c := &conn{host: h, addr: addr}
	c.wake.L = &h.net.mu
	h.net.conns[c] = struct{}{}
	return c
}

type deadline struct {
	at      time.Time
	timer   *time.Timer
	waiting int
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// wakeAt arms a timer, which it creates on first use.
func (c *conn) wakeAt(timer **time.Timer, at time.Time) {
	if *timer != nil {
		(*timer).Reset(time.Until(at))
		return
	}
	*timer = time.AfterFunc(time.Until(at), func() {
		c.wake.L.Lock()
		defer c.wake.L.Unlock()
		c.wake.Broadcast()
	})
}

func (c *conn) wait(d *deadline) {
	if d.at.After(time.Now()) {
		c.wakeAt(&d.timer, d.at)
	}
	d.waiting++
	c.wake.Wait()
	d.waiting--
}

func (c *conn) send(p packet) {
	to := c.peer
	if to.closed {
		return
	}
	p.arrival = c.depart(len(p.data)).Add(c.host.net.latency(c.host, to.host))
	if to.incoming, to.unread = append(to.incoming, p), to.unread+len(p.data); len(to.incoming) == 1 {
		to.wakeAt(&to.arrived, p.arrival)
	}
}

// depart returns when some more bytes will have left the host.
func (c *conn) depart(bytes int) time.Time {
	h, now := c.host, time.Now()
	rate := h.net.rate(h, c.peer.host)
	if rate == 0 {
		return now
	}

	queue := max(h.sentBy.Sub(now), 0)
	h.sentBy = now.Add(queue + time.Duration(float64(bytes)/rate*float64(time.Second)))
	c.sentBy = h.sentBy
	return c.sentBy
}

// turnBytes returns how much the connection may queue now. If that is nothing, it arranges to wake the writer.
func (c *conn) turnBytes() int {
	rate := c.host.net.rate(c.host, c.peer.host)
	if rate == 0 {
		return window
	}

	if at := c.sentBy.Add(-linkTurn); time.Now().Before(at) {
		c.wakeAt(&c.sent, at)
		return 0
	}
	return max(int(rate*linkTurn.Seconds()), 1)
}

// Unread returns the bytes that the peer has written, and that have not been read.
func (c *conn) Unread() int {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	return c.unread
}

// hasArrived reports whether packet i can be read, and otherwise arranges to wake the reader.
func (c *conn) hasArrived(i int) bool {
	if i >= len(c.incoming) || c.host.paused || c.host.net.isCut(c.peer.host, c.host) {
		return false
	}
	at := c.incoming[i].arrival
	if time.Now().Before(at) {
		c.wakeAt(&c.arrived, at)
		return false
	}
	return true
}

func (c *conn) fail(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok { //nolint:errorlint // Only a bare number is wrapped.
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (c *conn) Read(b []byte) (n int, err error) {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	for ; ; c.wait(&c.readBy) {
		switch {
		case c.closed:
			return 0, c.fail("read", net.ErrClosed)
		case c.readBy.passed() && !c.host.paused:
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case !c.hasArrived(0):
		case c.incoming[0].end == nil:
			return c.take(b), nil
		case c.incoming[0].end == io.EOF: //nolint:errorlint // close stores it unwrapped.
			return 0, io.EOF
		default:
			return 0, c.fail("read", c.incoming[0].end)
		}
	}
}

func (c *conn) take(b []byte) (n int) {
	for n < len(b) && c.hasArrived(0) && c.incoming[0].end == nil {
		first := &c.incoming[0]
		copied := copy(b[n:], first.data)
		if n, first.data = n+copied, first.data[copied:]; len(first.data) == 0 {
			c.incoming[0], c.incoming = packet{}, c.incoming[1:]
		}
	}
	if c.unread >= window {
		c.peer.wake.Broadcast()
	}
	c.unread -= n
	return n
}

// Peek waits until more than n bytes are unread, and returns them without consuming them.
func (c *conn) Peek(ctx context.Context, n int) ([]byte, error) {
	defer onDone(ctx, &c.wake)()
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	for {
		var data []byte
		err := ctx.Err()
		for i := 0; c.hasArrived(i); i++ {
			if data = append(data, c.incoming[i].data...); c.incoming[i].end != nil {
				err = c.incoming[i].end
			}
		}
		if c.closed {
			err = net.ErrClosed
		}
		if len(data) > n || err != nil {
			return data, err
		}
		if len(data) > 0 { // Only the first packet wakes a reader.
			c.wakeAt(&c.arrived, time.Now().Add(Latency))
		}
		c.wake.Wait()
	}
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	for {
		if c.peer.closed && c.brokenAt.IsZero() && !c.host.net.isCut(c.peer.host, c.host) {
			c.brokenAt = time.Now().Add(2 * c.host.net.latency(c.host, c.peer.host)) // The first write succeeds, and provokes a reset.
		}
		switch room := min(window-c.peer.unread, c.turnBytes()); {
		case c.closed:
			return n, c.fail("write", net.ErrClosed)
		case c.writeBy.passed() && !c.host.paused:
			return n, c.fail("write", os.ErrDeadlineExceeded)
		case c.ended || !c.brokenAt.IsZero() && !time.Now().Before(c.brokenAt):
			return n, c.fail("write", syscall.EPIPE)
		case n == len(b):
			return n, nil
		case c.peer.closed && !c.host.paused:
			n = len(b)
		case room <= 0 || c.host.paused:
			c.wait(&c.writeBy)
		default:
			part := b[n:min(n+room, len(b))]
			c.send(packet{data: bytes.Clone(part)})
			link, traffic := [2]string{c.host.name, c.peer.host.name}, c.host.net.traffic
			n, traffic[link] = n+len(part), Traffic{traffic[link].Writes + 1, traffic[link].Bytes + len(part)}
		}
	}
}

// CloseWrite ends the stream in one direction.
func (c *conn) CloseWrite() error {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	c.end(io.EOF)
	return nil
}

func (c *conn) end(how error) {
	if !c.ended {
		c.ended = true
		c.send(packet{end: how})
	}
}

func (c *conn) Close() error {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	if c.closed {
		return c.fail("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// close resets the connection if bytes are unread, as Linux does.
func (c *conn) close() {
	if c.unread > 0 && !time.Now().Before(c.incoming[0].arrival) {
		c.end(syscall.ECONNRESET)
	}
	c.end(io.EOF)
	c.closed, c.incoming, c.unread = true, nil, 0
	for _, timer := range []*time.Timer{c.arrived, c.sent, c.readBy.timer, c.writeBy.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
	delete(c.host.net.conns, c)
	c.wake.Broadcast()
	c.peer.wake.Broadcast()
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.addr) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.addr) }

func (c *conn) SetDeadline(t time.Time) error      { return c.setDeadlines(t, &c.readBy, &c.writeBy) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadlines(t, &c.readBy) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.writeBy) }

func (c *conn) setDeadlines(t time.Time, which ...*deadline) error {
	c.wake.L.Lock()
	defer c.wake.L.Unlock()
	if c.closed {
		return c.fail("set", net.ErrClosed)
	}
	for _, d := range which {
		if d.at = t; d.waiting > 0 {
			c.wake.Broadcast()
		}
	}
	return nil
}
