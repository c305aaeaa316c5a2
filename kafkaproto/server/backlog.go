package server

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// maxBacklogAge bounds how far Request.EarliestSent precedes Request.Received.
	maxBacklogAge = time.Minute
	// These are the largest default buffers of a socket on Linux. maxBacklogBytes is what both ends of a connection can hold.
	maxReceiveBuffer, maxSendBuffer = 32 << 20, 4 << 20
	maxBacklogBytes                 = maxReceiveBuffer + maxSendBuffer
	// slowClient is how long CatchUp lets a reader wait for the network. That backlog is not the broker's.
	slowClient = 2 * time.Second
	// catchUpPoll is the interval at which CatchUp looks at the readers.
	catchUpPoll = 10 * time.Millisecond
)

// backlog describes what a client may have written while its connection was not read. The broker cannot see those bytes,
// because a part of them is in the client's own socket.
type backlog struct {
	oneWay    atomic.Bool  // see Conn.SetOneWay
	awaited   atomic.Bool  // by Server.CatchUp
	dropped   atomic.Bool  // see Conn.DropFromBacklog
	received  atomic.Int64 // all bytes so far
	catchUpTo atomic.Int64 // the value of received that covers what was written before Server.CatchUp
	idle      idleTime     // for the first byte of a frame
	starved   idleTime     // also counts the waits within a frame

	// The reader alone uses these.
	age    time.Duration // the longest that the next byte can have waited at agedAt
	agedAt time.Time
}

// idleTime adds up the waits of a reader for its client.
type idleTime struct {
	mu    sync.Mutex
	total time.Duration
	since time.Time // zero unless it waits
}

// set ends the current wait, and begins another if waits is true.
func (t *idleTime) set(now time.Time, waits bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.since.IsZero() {
		t.total += now.Sub(t.since)
		t.since = time.Time{}
	}
	if waits {
		t.since = now
	}
}

// read includes the current wait.
func (t *idleTime) read(now time.Time) (total time.Duration, waits bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.since.IsZero() {
		return t.total, false
	}
	return t.total + now.Sub(t.since), true
}

// advance counts the time since the last read, whatever has kept the reader from its socket.
func (b *backlog) advance(now time.Time) {
	b.age = min(b.age+now.Sub(b.agedAt), maxBacklogAge)
	b.agedAt = now
}

func (b *backlog) beginRead(now time.Time, betweenFrames bool) {
	b.advance(now)
	b.idle.set(now, betweenFrames)
	b.starved.set(now, true)
}

// endRead takes off the time that the reader has waited for the client.
func (b *backlog) endRead(now time.Time, n int) {
	b.idle.set(now, false)
	b.starved.set(now, false)

	b.received.Add(int64(n))
	b.age = max(b.age-now.Sub(b.agedAt), 0)
	b.agedAt = now
}

func (b *backlog) isCatchingUp() bool { return b.received.Load() < b.catchUpTo.Load() }

// EarliestSent returns the earliest time at which the client can have written the request, given for how long its connection
// was not read. It is at most a minute before Received. A handler calls it from Serve.
func (r *Request) EarliestSent() time.Time { return r.Received.Add(-r.Conn.backlog.age) }

// SetOneWay tells whether the client takes a request for delivered once it has written it, as a producer with acks=0 does.
// Its frames then get memory as small ones do, and Server.CatchUp waits for it.
func (c *Conn) SetOneWay(oneWay bool) { c.backlog.oneWay.Store(oneWay) }

// DropFromBacklog reports whether Server.CatchUp is waiting for the connection, which then counts as behind. A handler calls
// it when the shutdown has made a one-way request fail. If it returns true, the connection should stay open for the later ones.
func (c *Conn) DropFromBacklog() bool {
	awaited := c.backlog.awaited.Load()
	if awaited {
		c.backlog.dropped.Store(true)
	}
	return awaited
}

// CatchUp waits until the server has served all that the clients of one-way connections had written before the call, unless
// the network is what delays it. Mutes do not hold that back. It returns how many connections are behind when ctx ends.
// Call it once, before Shutdown.
func (s *Server) CatchUp(ctx context.Context) int {
	var behind []*laggard
	for _, c := range s.OpenConns() {
		if c.backlog.oneWay.Load() {
			behind = append(behind, newLaggard(c, time.Now()))
		}
	}
	close(s.catchingUp)

	lost := 0
	release := func(l *laggard, unread bool) {
		l.c.backlog.awaited.Store(false)
		if unread || l.c.backlog.dropped.Load() {
			lost++
		}
	}

	for len(behind) > 0 && task.Sleep(ctx, clock.System, catchUpPoll) == nil {
		now := time.Now()
		behind = slices.DeleteFunc(behind, func(l *laggard) bool {
			done := l.isDone(now)
			if done {
				release(l, false)
			}
			return done
		})
	}

	for _, l := range behind {
		release(l, l.c.backlog.received.Load() <= l.owedTo)
	}
	return lost
}

// laggard is a connection that CatchUp waits for.
type laggard struct {
	c *Conn
	// owedTo is the value of received that covers the two sockets. CatchUp reads more if it has time, because a proxy
	// has sockets too.
	owedTo  int64
	starved time.Duration // at the call

	lookedAt time.Time
	idle     time.Duration // at lookedAt
}

func newLaggard(c *Conn, now time.Time) *laggard {
	b := &c.backlog
	unread := unreadBytes(c.raw)
	received := b.received.Load()
	b.catchUpTo.Store(received + maxBacklogBytes)
	b.awaited.Store(true)

	l := &laggard{c: c, owedTo: received + unread + maxSendBuffer, lookedAt: now}
	l.idle, _ = b.idle.read(now)
	l.starved, _ = b.starved.read(now)
	return l
}

// isDone requires that the reader has been idle for most of the interval. One with a backlog is also idle for a moment between
// two frames, and a client without one may never pause for a whole interval.
func (l *laggard) isDone(now time.Time) bool {
	b := &l.c.backlog
	idle, waits := b.idle.read(now)
	keepsUp := waits && idle-l.idle > now.Sub(l.lookedAt)*3/4
	l.idle = idle
	l.lookedAt = now

	starved, _ := b.starved.read(now)
	return keepsUp || starved-l.starved >= slowClient || !b.isCatchingUp() || isClosed(l.c.quit)
}

// unreadBytes returns what waits in the receive buffer of a connection, or else the most that can.
func unreadBytes(nc net.Conn) int64 {
	if simulated, ok := nc.(interface{ Unread() int }); ok {
		return int64(simulated.Unread())
	}
	if n, known := receiveQueue(nc); known {
		return int64(n)
	}
	return maxReceiveBuffer
}

// warnUnread reports the bytes of a one-way connection that a shutdown has discarded.
func (c *Conn) warnUnread(bytes int64) {
	if bytes > 0 && c.backlog.oneWay.Load() && isClosed(c.srv.quit) {
		c.Warn("unread", "a producer with acks=0 was still writing when the broker stopped: its last records are lost; set acks=all")
	}
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}
