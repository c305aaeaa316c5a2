package peer

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// MaxPartitions bounds the partitions of one transaction in one call. With the longest topic names they
	// take less than 300 KB, well below transport.MaxCall.
	MaxPartitions = 1000

	// timeout need not follow the distance: it leaves 2 s for the round trip of a call that is held for 8 s.
	timeout = 10 * time.Second
)

// Caller sends requests to other brokers without blocking. It is safe for concurrent use.
type Caller struct {
	call  func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error)
	ask   func(kafkaproto.NodeID, uint16, []byte, func([]byte, error))
	tasks *task.Group
}

// NewCaller returns a Caller that uses ask, or runs call on a goroutine if ask is nil.
func NewCaller(
	call func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error),
	ask func(kafkaproto.NodeID, uint16, []byte, func([]byte, error)),
) *Caller {
	return &Caller{call: call, ask: ask, tasks: task.NewGroup(nil, nil)}
}

// Send calls done once with the response. After Close it fails immediately.
func (c *Caller) Send(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error)) {
	var started bool
	if c.ask != nil {
		started = c.tasks.Run(context.Background(), func(context.Context) { c.ask(to, method, body, done) })
	} else {
		started = c.tasks.Go(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			done(c.call(ctx, to, method, body))
		})
	}
	if !started {
		done(nil, context.Canceled)
	}
}

// Close cancels the blocking calls in flight and waits for them.
func (c *Caller) Close() { c.tasks.Close() }
