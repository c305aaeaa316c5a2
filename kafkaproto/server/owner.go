package server

import (
	"context"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const anonymous = "User:ANONYMOUS"

// ChargeTo names the owner of the connection, of its next frames and of the work under its Context. Until then the owner
// is the client's address. A handler calls it from Opened or Serve.
func (c *Conn) ChargeTo(o memory.Owner) {
	if c.in.account != nil {
		c.srv.budget.close(c.in.account)
	}
	c.in.account = c.srv.budget.open(o)
	c.srv.mu.Lock()
	held := o != c.owner && c.srv.mu.shares.remove(c)
	if c.owner = o; held {
		c.srv.mu.shares.add(c)
	}
	c.srv.mu.Unlock()
	c.ctx.Store(new(memory.WithOwner(connContext{untilStopped{context.Background(), c.gone}, c}, o)))
}

// Owner returns the argument of the last ChargeTo. A handler calls it from Serve.
func (c *Conn) Owner() memory.Owner { return c.owner }

// Context returns a context that has the connection's memory.Owner, and ends when no response can reach the client.
//
// The reader does not see a disconnect while it is in Serve. Err therefore asks the socket, and closes the connection
// if the client has. Long work must call it now and then.
func (c *Conn) Context() context.Context { return *c.ctx.Load() }

type connContext struct {
	untilStopped
	c *Conn
}

func (x connContext) Err() error {
	if hungUp(x.c.raw) {
		x.c.kill()
	}
	return x.untilStopped.Err()
}

// untilStopped has the values of a context, and ends when a channel is closed.
type untilStopped struct {
	context.Context
	stopped <-chan struct{}
}

func (x untilStopped) Done() <-chan struct{} { return x.stopped }

func (x untilStopped) Err() error {
	select {
	case <-x.stopped:
		return context.Canceled
	default:
		return nil
	}
}
