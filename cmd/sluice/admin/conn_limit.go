package admin

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// connLimit bounds the HTTP connections of each port. At the limit it closes the connection that has been without a
// request for longest, so that idle connections cannot lock out probes. If all others are busy, that is the new one.
type connLimit struct {
	closed atomic.Int64

	mu     sync.Mutex
	events uint64
	byPort map[string]map[net.Conn]uint64 // the event at which a connection became idle; 0 while it is busy
}

// track follows http.Server.ConnState. A limit of 0 means none.
func (l *connLimit) track(c net.Conn, state http.ConnState, limit int) {
	if limit == 0 {
		return
	}
	if session, ok := c.(*tls.Conn); ok {
		c = session.NetConn() // Closing the session could block on its final alert.
	}
	_, port, _ := net.SplitHostPort(c.LocalAddr().String())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPort == nil {
		l.byPort = map[string]map[net.Conn]uint64{}
	}
	if l.byPort[port] == nil {
		l.byPort[port] = map[net.Conn]uint64{}
	}
	open := l.byPort[port]
	switch _, tracked := open[c]; {
	case state == http.StateNew, tracked && state == http.StateIdle:
		l.events++
		open[c] = l.events
	case tracked && state == http.StateActive:
		open[c] = 0
	default:
		delete(open, c)
	}
	if len(open) <= limit {
		return
	}
	oldest := c
	for other, since := range open {
		if since != 0 && since < open[oldest] {
			oldest = other
		}
	}
	delete(open, oldest)
	l.closed.Add(1)
	_ = oldest.Close()
}
