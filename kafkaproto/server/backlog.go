package server

import (
	"context"
	"sync"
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
	received  atomic.Int64 // all bytes so far
	catchUpTo atomic.Int64 // the value of received that covers what was written before Server.CatchUp
	idle      idleTime
	// silentSince is when the reader began to wait for the next byte, also within a frame. It is 0 unless it waits.
	silentSince atomic.Int64

	// The reader alone uses these.
	age    time.Duration // the longest that the next byte can have waited at agedAt
	agedAt time.Time
}

// idleTime adds up the waits of a reader for the first byte of a frame.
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
	b.silentSince.CompareAndSwap(0, now.UnixNano())
}

// endRead takes off the time that the reader has waited for the client.
func (b *backlog) endRead(now time.Time, n int) {
	b.idle.set(now, false)
	if n > 0 {
		b.silentSince.Store(0)
	}

	b.received.Add(int64(n))
	b.age = max(b.age-now.Sub(b.agedAt), 0)
	b.agedAt = now
}

// isSilent reports whether the client has stopped sending, as one does that is suspended or gone in the middle of a frame.
func (b *backlog) isSilent(now time.Time) bool {
	since := b.silentSince.Load()
	return since != 0 && now.Sub(time.Unix(0, since)) >= slowFrame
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
	lookedAt := time.Now()
	behind := make(map[*Conn]time.Duration) // its idle time at lookedAt
	for _, c := range s.OpenConns() {
		if c.backlog.oneWay.Load() {
			c.backlog.catchUpTo.Store(c.backlog.received.Load() + maxBacklogBytes)
			behind[c], _ = c.backlog.idle.read(lookedAt)
		}
	}
	close(s.catchingUp)

	// A reader with a backlog is also idle for a moment between two frames, and a client without one may never pause for
	// a whole interval. So the reader must have been idle for most of it.
	for len(behind) > 0 && task.Sleep(ctx, clock.System, catchUpPoll) == nil {
		now := time.Now()
		for c, before := range behind {
			idle, waits := c.backlog.idle.read(now)
			behind[c] = idle

			keepsUp := waits && idle-before > now.Sub(lookedAt)*3/4
			if keepsUp || c.backlog.isSilent(now) || !c.backlog.isCatchingUp() || isClosed(c.quit) {
				delete(behind, c)
			}
		}
		lookedAt = now
	}
	return len(behind)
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
