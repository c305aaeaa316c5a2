package quorum

import (
	"context"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// AwaitVersion waits until Image has at least the given version. If ctx ends first, it returns the cause.
func (c *Controller) AwaitVersion(ctx context.Context, version int64) error {
	w := &versionWaiter{version: version}
	defer c.waiters.Delete(w)
	return task.AwaitErr(ctx, func(done func(error)) {
		w.reached = sync.OnceFunc(func() { done(nil) })
		c.waiters.Store(w, nil)
		w.check(c.Image())
	})
}

// ReceivedVersion returns the version that Image will have once this broker has applied the changes that it has received
// from the active controller. Another broker may have reported them to a client already. On the active controller, and
// without one, it is the version of Image.
func (c *Controller) ReceivedVersion() int64 {
	applied := c.Image().Version()
	if lead := c.Leadership(); lead.Leading || lead.Leader < 0 {
		return applied
	}
	return max(applied, int64(c.rep.p.LogEnd()))
}

type versionWaiter struct {
	version int64
	reached func()
}

func (w *versionWaiter) check(img *meta.Image) {
	if img.Version() >= w.version {
		w.reached()
	}
}

func (c *Controller) wakeWaiters(img *meta.Image) {
	for w := range c.waiters.Range {
		w.(*versionWaiter).check(img)
	}
}
