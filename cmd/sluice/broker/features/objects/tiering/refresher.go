package tiering

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

// errNoController fails a step that would only wait for the same timeout as another one.
var errNoController = errors.New("no controller is reachable")

// refresher refreshes the metadata for the steps that delete. After a failure only one step at a time waits for the
// controller, so that the other workers go on uploading.
type refresher struct {
	failing, probing atomic.Bool
}

func (r *refresher) await(ctx context.Context, refresh func(done func(error))) error {
	if r.failing.Load() {
		if r.probing.Swap(true) {
			return errNoController
		}
		defer r.probing.Store(false)
	}

	err := task.AwaitErr(ctx, refresh)
	if ctx.Err() == nil {
		r.failing.Store(err != nil)
	}
	return err
}
