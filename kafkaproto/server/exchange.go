package server

import (
	"net"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Exchange is a connection with a single request and no goroutines. It is for simulations. The limits of the server do
// not apply to it.
type Exchange struct{ c *Conn }

// Exchange serves a frame on the caller's goroutine, as if it had arrived on the server's first listener. The server
// need not be started. The caller must Poll and Close the result.
func (s *Server) Exchange(nc net.Conn, frame []byte) Exchange {
	s.mu.Lock()
	s.mu.lastID++
	c := &Conn{
		srv: s, id: s.mu.lastID, listener: &s.opt.Listeners[0], raw: nc, nc: nc,
		quit: make(chan struct{}), gone: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	s.mu.Unlock()
	c.room.L, c.mu.writer = &c.mu.Mutex, true // Poll is the writer
	buf := s.pool.get(len(frame))
	r := &Request{Conn: c, Frame: append(buf.b[:0], frame...), Received: time.Now()}
	r.buf.Store(buf)
	c.ChargeTo(memory.Owner{})
	s.handler.Opened(c)
	c.enqueue(r)
	c.mu.serving = nil
	s.handler.Serve(r)
	return Exchange{c}
}

// Poll reports whether the request or the connection has ended. The response, if there is one, has then been written.
func (x Exchange) Poll() bool {
	if len(x.c.wake) > 0 {
		x.c.flush()
		return true
	}
	select {
	case <-x.c.gone:
		return true
	default:
		return false
	}
}

// Close ends the connection. Call it once.
func (x Exchange) Close() {
	x.c.kill()
	x.c.srv.handler.Closed(x.c)
	x.c.srv.budget.close(x.c.in.account)
}
