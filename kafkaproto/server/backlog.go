package server

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// maxBacklogAge bounds how far Request.EarliestSent precedes Request.Received.
	maxBacklogAge = time.Minute
	// maxBacklogBytes is what both ends of a connection can hold with Linux's largest default buffers, 32 and 4 MiB.
	maxBacklogBytes = 36 << 20
	// catchUpPoll is the interval at which CatchUp looks at the readers.
	catchUpPoll = 10 * time.Millisecond
)

// backlog describes what a client may have written while its connection was not read. The broker cannot see those bytes,
// because a part of them is in the client's own socket.
type backlog struct {
	oneWay    atomic.Bool  // see Conn.SetOneWay
	idle      atomic.Bool  // the reader waits for the first byte of a frame
	received  atomic.Int64 // all bytes so far
	catchUpTo atomic.Int64 // the value of received that covers what was written before Server.CatchUp

	// The reader alone uses these.
	age    time.Duration // the longest that the next byte can have waited at agedAt
	agedAt time.Time
}

// advance counts the time since the last read, whatever has kept the reader from its socket.
func (b *backlog) advance(now time.Time) {
	b.age = min(b.age+now.Sub(b.agedAt), maxBacklogAge)
	b.agedAt = now
}

func (b *backlog) beginRead(now time.Time, betweenFrames bool) {
	b.advance(now)
	b.idle.Store(betweenFrames)
}

// endRead takes off the time that the reader has waited for the client.
func (b *backlog) endRead(now time.Time, n int) {
	b.idle.Store(false)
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

// CatchUp waits until the server has served all that the clients of one-way connections had written before the call. Mutes do
// not hold that back. It returns how many connections are behind when ctx ends. Call it once, before Shutdown.
func (s *Server) CatchUp(ctx context.Context) int {
	behind := slices.DeleteFunc(s.OpenConns(), func(c *Conn) bool { return !c.backlog.oneWay.Load() })
	for _, c := range behind {
		c.backlog.catchUpTo.Store(c.backlog.received.Load() + maxBacklogBytes)
	}
	close(s.catchingUp)

	// A reader with a backlog also looks idle for a moment between two frames, so it must look so twice at the same byte.
	idleAt := make(map[*Conn]int64)
	caughtUp := func(c *Conn) bool {
		idle, received := c.backlog.idle.Load(), c.backlog.received.Load()
		before, wasIdle := idleAt[c]
		if idle {
			idleAt[c] = received
		}

		stayedIdle := idle && wasIdle && received == before
		return stayedIdle || !c.backlog.isCatchingUp() || isClosed(c.quit)
	}

	for {
		behind = slices.DeleteFunc(behind, caughtUp)
		if len(behind) == 0 || task.Sleep(ctx, clock.System, catchUpPoll) != nil {
			return len(behind)
		}
	}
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
