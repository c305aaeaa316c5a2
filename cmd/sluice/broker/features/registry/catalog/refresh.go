package catalog

import (
	"context"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

// refresher shares one refresh among the callers that arrive while the previous one is in flight (C2).
type refresher struct {
	start func(done func(error))

	mu      sync.Mutex
	running bool
	waiting []func(error)
}

// Refresh calls done once the local image has everything that was committed before the call. done must not block.
func (c *Catalog) Refresh(done func(error)) {
	r := &c.refresher
	r.mu.Lock()
	idle := !r.running
	r.running, r.waiting = true, append(r.waiting, done)
	r.mu.Unlock()
	if idle {
		r.next()
	}
}

func (r *refresher) next() {
	r.mu.Lock()
	served := r.waiting
	r.waiting, r.running = nil, len(served) > 0
	r.mu.Unlock()
	if len(served) == 0 {
		return
	}
	r.start(func(err error) {
		for _, done := range served {
			done(err)
		}
		r.next()
	})
}

// AwaitRefresh is Refresh for a caller that may block.
func (c *Catalog) AwaitRefresh(ctx context.Context) error { return task.AwaitErr(ctx, c.Refresh) }
