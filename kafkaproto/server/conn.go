package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// maxQueuedAnswers is the memory of unsent answers above which a connection is not read.
	maxQueuedAnswers = 4 << 20
	// lingerTime and lingerBytes bound what is still read of a client that is being closed: bytes
	// left unread would make the kernel reset the connection and lose answers under way.
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 1 << 20
)

// past is a deadline that ends a blocked call.
var past = time.Unix(1, 0)

// Conn is one client's connection. Its methods may be called from any goroutine.
type Conn struct {
	srv      *Server
	id       uint64
	listener *Listener
	peer     netip.Addr   // invalid when the peer has no IP address
	raw      net.Conn     // as accepted
	owner    memory.Owner // see shares
	tcp      *net.TCPConn
	nc       net.Conn // raw, or TLS on top of it; set by the reader before Opened
	tlsState *tls.ConnectionState
	user     atomic.Pointer[any]
	ctx      atomic.Pointer[context.Context] // see Context
	maxFrame atomic.Int64
	muted    atomic.Int64 // until then (nanoseconds since Server.started) no request is served
	progress atomic.Int64 // when the socket last took bytes, likewise

	quit chan struct{} // closed when no more requests are read
	gone chan struct{} // closed when the socket is
	wake chan struct{} // tells the writer to flush
	room sync.Cond     // on mu: answers went out, or the connection is ending

	in       frameReader // the reader's
	out      answerWriter
	pipeline pipelineShare
	backlog  backlog
	inBuffer receiveBuffer

	// mu is never held during I/O or while a handler's function runs.
	mu struct {
		sync.Mutex
		head, tail *Request  // requests not yet taken by a flusher, in arrival order
		open       int       // requests served and not yet written
		charged    int       // those of them that count by their bytes
		wrote      time.Time // when the last answers went out
		received   time.Time // when the last request arrived, or else the connection
		queued     int64     // bytes of memory in finished, unwritten answers
		serving    *Request  // the request in Handler.Serve
		writing    bool      // a flusher owns out
		writingFor time.Time // when the first request of the flusher's batch was received
		writer     bool      // the writer goroutine runs
		stop       bool      // read no more; quit is closed
		cut        bool      // write no more; answers are dropped
		dead       bool      // the socket is closed
		reason     string    // of Request.Fail
	}
}

// ID is unique among the connections of a server.
func (c *Conn) ID() uint64 { return c.id }

// RemoteAddr is the peer's address.
func (c *Conn) RemoteAddr() net.Addr { return c.raw.RemoteAddr() }

// RemoteIP is the peer's IP address. It is invalid if the peer has none.
func (c *Conn) RemoteIP() netip.Addr { return c.peer }

// LocalAddr is the address the peer reached.
func (c *Conn) LocalAddr() net.Addr { return c.raw.LocalAddr() }

// Listener is where the connection came in.
func (c *Conn) Listener() *Listener { return c.listener }

// TLS is the state of the TLS session, nil on a plain connection.
func (c *Conn) TLS() *tls.ConnectionState { return c.tlsState }

// Done is closed when no more requests are read: the connection is about to end.
func (c *Conn) Done() <-chan struct{} { return c.quit }

// Close ends the connection at once; answers that are not out are dropped.
func (c *Conn) Close() { c.kill() }

// StopReading serves no further request and closes the connection after the responses to those already served.
func (c *Conn) StopReading() { c.stop() }

// SetUser keeps the handler's state of this connection.
func (c *Conn) SetUser(v any) { c.user.Store(&v) }

// User is what SetUser was given last, or nil.
func (c *Conn) User() any {
	if p := c.user.Load(); p != nil {
		return *p
	}
	return nil
}

// SetMaxRequestBytes lowers (or raises) the frame limit of this connection, for peers that have
// not yet said who they are. It holds from the next frame on.
func (c *Conn) SetMaxRequestBytes(n int) { c.maxFrame.Store(int64(n)) }

// run is the reader: the whole life of the connection.
func (c *Conn) run() {
	defer c.srv.forget(c)
	defer c.srv.buffers.release(&c.inBuffer)
	defer c.kill()
	if !c.withinAddressRate() {
		return
	}
	if err := c.handshake(); err != nil {
		c.handshakeFailed(err)
		return
	}
	c.ChargeTo(memory.OwnerOf(anonymous, c.peer))
	defer func() { c.srv.budget.close(c.in.account) }()
	c.srv.handler.Opened(c)
	defer c.srv.handler.Closed(c)
	defer c.kill() // a handler that is told of the end finds Done closed
	err := c.readLoop()
	if c.report(err) {
		c.drain()
	}
}

// readLoop serves requests until one can't be read, and says why.
func (c *Conn) readLoop() error {
	for {
		r, err := c.nextFrame()
		if err != nil {
			return err
		}
		if !c.enqueue(r) {
			r.Recycle()
			return errStopped
		}
		c.srv.handler.Serve(r)
		c.mu.Lock()
		c.mu.serving = nil
		c.mu.Unlock()
		c.in.owed++
		if c.in.owed >= maxOwed {
			c.flushOwed()
		}
	}
}

// enqueue puts r at the end of the queue; false when the connection is ending.
func (c *Conn) enqueue(r *Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.stop { // also whenever cut is set: nothing may join a queue that nobody empties
		return false
	}
	if c.mu.tail == nil {
		c.mu.head = r
	} else {
		c.mu.tail.next = r
	}
	c.mu.tail = r
	c.mu.open++
	c.in.pending = c.mu.open
	c.in.deep = c.countedLocked() > c.srv.opt.MaxPipelined/2
	c.mu.serving, c.mu.received = r, c.in.since
	return true
}

// gate waits until the connection may have one more request: fewer are under way than allowed,
// its finished answers are taken by the client, and it is not muted.
func (c *Conn) gate() error {
	c.in.pipelineWait = 0
	for {
		c.mu.Lock()
		tooMany := c.countedLocked() >= c.srv.opt.MaxPipelined
		full := tooMany || c.mu.queued > maxQueuedAnswers
		if c.mu.stop {
			c.mu.Unlock()
			return errStopped
		}
		if !full {
			c.mu.Unlock()
			return c.waitMuted()
		}

		began := time.Now()
		if c.in.owed == 0 {
			c.room.Wait()
		}
		c.mu.Unlock()
		c.flushOwed()
		c.in.since = time.Now() // the peer was not asked for anything meanwhile
		if tooMany {
			c.in.pipelineWait += c.in.since.Sub(began)
		}
	}
}

// muteFor is called with mu held, so that of two answers the later end holds.
func (c *Conn) muteFor(d time.Duration) {
	if until := int64(time.Since(c.srv.started) + d); until > c.muted.Load() {
		c.muted.Store(until)
	}
}

// waitMuted returns when no answer's mute holds any more, or Server.CatchUp has lifted it.
func (c *Conn) waitMuted() error {
	for lifted := c.srv.catchingUp; ; {
		until := c.muted.Load()
		if until == 0 || c.backlog.isCatchingUp() {
			return nil
		}
		left := time.Duration(until) - time.Since(c.srv.started)
		if left <= 0 {
			c.muted.CompareAndSwap(until, 0)
			continue
		}
		c.flushOwed()
		t := time.NewTimer(left)
		select {
		case <-t.C:
			c.in.since = time.Now()
		case <-lifted:
			t.Stop()
			lifted = nil
			c.in.since = time.Now()
		case <-c.quit:
			t.Stop()
			return errStopped
		}
	}
}

// report logs and counts the reason for the end; it says whether answers under way are still
// worth sending.
func (c *Conn) report(err error) bool {
	var refused *refusedError
	switch {
	case errors.Is(err, errStopped):
		c.mu.Lock()
		reason := c.mu.reason
		c.mu.Unlock()
		if reason != "" {
			c.stray(slog.LevelInfo, "connection closed", "reason", reason)
		}
		return true
	case errors.As(err, &refused):
		level := slog.LevelWarn
		if refused.why == RefusedIdle {
			level = slog.LevelDebug
		}
		c.reject(refused.why, settingOf[refused.why], false)
		c.stray(level, refused.msg, refused.args...)
		c.mu.Lock()
		c.stopLocked()
		c.mu.Unlock()
		return true
	}
	if !errors.Is(err, io.EOF) {
		c.srv.logger.Debug("connection lost", "peer", c.RemoteAddr().String(), "error", err)
	}
	return false
}

// Warn logs a line about the client, at most one of a kind per peer address and minute. There must not be many kinds.
func (c *Conn) Warn(kind, msg string, args ...any) {
	args = append([]any{"peer", c.RemoteAddr().String()}, args...)
	c.srv.strays.logKind(slog.LevelWarn, c.peer, kind, msg, args...)
}

// stray logs a line that is limited per peer.
func (c *Conn) stray(level slog.Level, msg string, args ...any) {
	args = append([]any{"listener", c.listener.Name, "peer", c.RemoteAddr().String()}, args...)
	c.srv.strays.log(level, c.peer, msg, args...)
}

// drain lets the answers to what was served out, then says goodbye so that the client gets them.
func (c *Conn) drain() {
	c.flush()
	c.mu.Lock()
	for (c.mu.head != nil || c.mu.writing) && !c.mu.cut {
		c.room.Wait()
	}
	dead := c.mu.dead
	c.mu.Unlock()
	if dead {
		return
	}
	c.armWrite()
	if session, ok := c.nc.(*tls.Conn); ok {
		_ = session.CloseWrite()
	}
	half, ok := c.raw.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = c.raw.SetReadDeadline(time.Now().Add(lingerTime))
	unread, err := io.CopyN(io.Discard, c.raw, lingerBytes)
	c.warnUnread(unread)
	// Some clients look at an idle connection only when they write to it again. Into one that was closed they write a
	// request in vain, and wait before they repeat it; one that was reset refuses the request, which goes out on a new
	// connection at once.
	if t, ok := c.raw.(*net.TCPConn); ok && errors.Is(err, os.ErrDeadlineExceeded) && delivered(t) {
		_ = t.SetLinger(0)
	}
}

// stopLocked makes the reader read no more.
func (c *Conn) stopLocked() {
	if c.mu.stop {
		return
	}
	c.mu.stop = true
	close(c.quit)
	_ = c.raw.SetReadDeadline(past)
	c.room.Broadcast()
}

// stop makes the reader read no more and leave once its answers are out.
func (c *Conn) stop() {
	c.mu.Lock()
	c.stopLocked()
	c.mu.Unlock()
}

// setReadDeadline is the reader's; it must not undo the deadline that stops it.
func (c *Conn) setReadDeadline(t time.Time) {
	c.mu.Lock()
	if !c.mu.stop {
		_ = c.raw.SetReadDeadline(t)
	}
	c.mu.Unlock()
}

// kill closes the socket and drops all answers; more calls do nothing.
func (c *Conn) kill() {
	c.mu.Lock()
	if c.mu.dead {
		c.mu.Unlock()
		return
	}
	c.stopLocked()
	c.mu.dead = true
	close(c.gone)
	dropped := c.cutLocked()
	c.mu.Unlock()
	_ = c.raw.Close()
	dropAll(dropped)
}

// cutLocked ends all writing. It gives the finished requests of the queue, which the caller must
// drop when it has let go of mu.
func (c *Conn) cutLocked() *Request {
	c.mu.cut = true
	var dropped *Request
	for r := c.mu.head; r != nil; {
		next := r.next
		r.next = nil
		if r.state != stateOpen {
			r.next, dropped = dropped, r
		}
		r = next
	}
	c.mu.head, c.mu.tail = nil, nil
	c.mu.queued = 0
	c.room.Broadcast()
	return dropped
}

// dropAll releases the answers of a list that cutLocked gave.
func dropAll(r *Request) {
	for r != nil {
		next := r.next
		r.next = nil
		r.releaseResponse()
		r = next
	}
}

// wakeLocked has the writer flush, and starts it when there is none yet.
func (c *Conn) wakeLocked() {
	if !c.mu.writer {
		c.mu.writer = true
		// The reader is running: dead is not set, so the group can't be at zero.
		c.srv.wg.Go(c.writeLoop)
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}
