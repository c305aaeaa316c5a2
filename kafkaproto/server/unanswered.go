package server

import (
	"log/slog"
	"time"
)

// CloseUnanswered closes every connection that still owes a response to a request received before cutoff, and logs
// msg for its peer. It waits for no handler, so it also frees the clients of a handler that is blocked.
func (s *Server) CloseUnanswered(cutoff time.Time, msg string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closing {
		return
	}
	for c := range s.mu.conns {
		if c.owesSince(cutoff) {
			s.wg.Go(func() { // closing waits for a sendfile in progress
				c.stray(slog.LevelWarn, msg)
				if c.tcp != nil {
					_ = c.tcp.CloseWrite() // reaches the client even then
				}
				c.kill()
			})
		}
	}
}

// owesSince reports whether the oldest request whose response is not written was received before cutoff.
func (c *Conn) owesSince(cutoff time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.writing {
		return c.mu.writingFor.Before(cutoff)
	}
	return c.mu.head != nil && c.mu.head.Received.Before(cutoff)
}
