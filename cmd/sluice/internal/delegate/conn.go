package delegate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
)

// clientConn is the client's end of a pipe. It reports a closed pipe as a network error, which franz-go retries.
type clientConn struct {
	net.Conn
	ctx     context.Context // its cause is the reason for the end of the connection
	cancel  context.CancelCauseFunc
	serving sync.WaitGroup
}

func newClientConn(pipe net.Conn) *clientConn {
	c := &clientConn{Conn: pipe}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

func (c *clientConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	return n, c.explain("read", err)
}

func (c *clientConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	return n, c.explain("write", err)
}

func (c *clientConn) Close() error {
	c.cancel(net.ErrClosed)
	defer c.serving.Wait()
	return c.Conn.Close()
}

func (c *clientConn) explain(op string, err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	cause := cmp.Or(context.Cause(c.ctx), err)
	if errors.Is(cause, errTooLarge) {
		return cause
	}
	return &net.OpError{Op: op, Net: "peer", Err: lostError(cause.Error())}
}

// lostError hides io.EOF, which franz-go would take for a wrong security protocol on a new connection.
type lostError string

func (e lostError) Error() string { return "lost the connection to the broker: " + string(e) }
func (lostError) Temporary() bool { return true }
