package server

import (
	"net"
	"sync"
)

const (
	// tlsRecordBytes is the largest plaintext of a TLS record. crypto/tls makes a system call for each record.
	tlsRecordBytes = 16 << 10
	// corkBytes is the most ciphertext that is joined into one write.
	corkBytes = 128 << 10
)

// corkedConn is the socket below a TLS session. Between cork and uncork it joins the session's records into large writes.
type corkedConn struct {
	net.Conn

	// mu is held during a write, because the reader's side of a session sends alerts and key updates too.
	mu  sync.Mutex
	buf []byte // nil unless corked
}

// cork makes writes collect in buf.
func (c *corkedConn) cork(buf []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buf = buf[:0:len(buf)]
}

// uncork writes the collected bytes and gives up the buffer.
func (c *corkedConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.flushLocked()
	c.buf = nil
	return err
}

func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.buf)+len(p) > cap(c.buf) {
		if err := c.flushLocked(); err != nil {
			return 0, err
		}
	}
	if len(p) > cap(c.buf) {
		return c.Conn.Write(p)
	}
	c.buf = append(c.buf, p...)
	return len(p), nil
}

func (c *corkedConn) flushLocked() error {
	if len(c.buf) == 0 {
		return nil
	}
	_, err := c.Conn.Write(c.buf)
	c.buf = c.buf[:0]
	return err
}

// writeCorked is writeSlabs for a TLS session and more than one record.
func (c *Conn) writeCorked(iov [][]byte) (int64, error) {
	buf := c.srv.pool.get(corkBytes)
	defer c.srv.pool.put(buf)
	c.out.cork.cork(buf.b)
	written, err := c.writeSlabs(iov)
	if uncorkErr := c.out.cork.uncork(); err == nil {
		err = uncorkErr
	}
	return written, err
}
