package cli

import (
	"net"
	"os"
	"sync"
	"time"
)

// silence keeps a paused or hanging broker, which still accepts connections, from using up a command's time. It bounds
// the wait for the first response on a connection, and then lets dials of that address fail for as long again. The bound
// doubles each time, so that a broker that is merely slow is reached.
type silence struct {
	limit time.Duration

	mu   sync.Mutex
	last map[string]silent
}

// silent is the last time that an address did not respond.
type silent struct {
	until time.Time
	limit time.Duration // of the next wait
}

// maxSilence is the longest wait, unless the first one is longer.
const maxSilence = 10 * time.Second

// silenceLimit is just below the timeout of a request, which would otherwise end the wait first. The wait
// covers one response, or TCP and TLS, so its minimum suits any distance.
func (e *env) silenceLimit() time.Duration { return max(e.requestOverhead()*9/10, 2*time.Second) }

func (s *silence) of(addr string) silent {
	s.mu.Lock()
	defer s.mu.Unlock()
	return silent{s.last[addr].until, max(s.last[addr].limit, s.limit)}
}

// note records a wait that has ended without a response.
func (s *silence) note(addr string, waited time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = make(map[string]silent)
	}
	s.last[addr] = silent{time.Now().Add(waited), min(2*waited, maxSilence)}
}

// check returns a timeout for an address that was silent lately. The client then retries, if possible with another broker.
func (s *silence) check(addr string) error {
	if time.Now().Before(s.of(addr).until) {
		return &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	return nil
}

// watchedConn bounds its first read. That is the response to ApiVersions, for which a broker waits for nothing.
type watchedConn struct {
	net.Conn
	silence *silence
	addr    string
	hasRead bool
	// firstRead, if set, receives the outcome of the first read.
	firstRead func(addr string, err error)
}

func (c *watchedConn) Read(p []byte) (n int, err error) {
	if !c.hasRead {
		c.hasRead = true
		limit := c.silence.of(c.addr).limit
		defer time.AfterFunc(limit, func() {
			c.silence.note(c.addr, limit)
			_ = c.SetReadDeadline(time.Now()) // It fails only if the connection is closed.
		}).Stop()
		if c.firstRead != nil {
			defer func() { c.firstRead(c.addr, err) }()
		}
	}
	return c.Conn.Read(p)
}
