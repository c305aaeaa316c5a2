package peer

import (
	"context"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// MaxPartitions bounds the partitions of one transaction in one call. With the longest topic names they
	// take less than 300 KB, well below transport.MaxCall.
	MaxPartitions = 1000

	timeout = 10 * time.Second
)

// Caller sends requests to other brokers without blocking. It is safe for concurrent use.
type Caller struct {
	call   func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error)
	ask    func(kafkaproto.NodeID, uint16, []byte, func([]byte, error))
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.RWMutex // orders wg.Go before wg.Wait
	wg     sync.WaitGroup
}

// NewCaller returns a Caller that uses ask, or runs call on a goroutine if ask is nil.
func NewCaller(
	call func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error),
	ask func(kafkaproto.NodeID, uint16, []byte, func([]byte, error)),
) *Caller {
	c := &Caller{call: call, ask: ask}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Send calls done once with the response. After Close it fails immediately.
func (c *Caller) Send(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error)) {
	c.mu.RLock()
	err := c.ctx.Err()
	if err == nil && c.ask == nil {
		c.wg.Go(func() {
			ctx, cancel := context.WithTimeout(c.ctx, timeout)
			defer cancel()
			done(c.call(ctx, to, method, body))
		})
	}
	c.mu.RUnlock()
	if err != nil {
		done(nil, err)
	} else if c.ask != nil {
		c.ask(to, method, body, done)
	}
}

// Close cancels the blocking calls in flight and waits for them.
func (c *Caller) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.wg.Wait()
}

// Await starts an operation and blocks until it replies or ctx ends.
func Await[T any](ctx context.Context, start func(reply func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	got := make(chan result, 1)
	start(func(value T, err error) { got <- result{value, err} })
	select {
	case r := <-got:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, ctx.Err()
	}
}
