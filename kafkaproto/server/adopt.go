package server

import (
	"net"
)

// adopted is the listener of in-process connections. It has no socket.
var adopted = Listener{Name: "HTTP", Protocol: Plaintext}

// Adopt serves an in-process connection for an HTTP caller. The connection limits apply to it.
func (s *Server) Adopt(nc net.Conn) { s.admit(&adopted, nc) }

// NetConn returns the accepted or adopted connection. The caller must not read or write it.
func (c *Conn) NetConn() net.Conn { return c.raw }
