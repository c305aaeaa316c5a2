package delegate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// clientConn is the client's end of a pipe. It reports a closed pipe as a network error, which franz-go retries.
type clientConn struct {
	net.Conn
	ctx     context.Context // its cause is the reason for the end of the connection
	cancel  context.CancelCauseFunc
	serving sync.WaitGroup
	hold    *memory.Hold
	largest int // of the reads so far
}

func newClientConn(pipe net.Conn, hold *memory.Hold) *clientConn {
	c := &clientConn{Conn: pipe, hold: hold, largest: freeResponse}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

const (
	freeResponse = 16 << 10
	// responseCopies allows for the decoded form of a response, and for responses that are used in parallel.
	responseCopies = 8
)

// Read charges the largest response. franz-go reads each into one buffer of its size.
func (c *clientConn) Read(b []byte) (int, error) {
	if len(b) > c.largest {
		if err := c.hold.Grow(responseCopies * (len(b) - c.largest)); err != nil {
			return 0, err
		}
		c.largest = len(b)
	}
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
