package cli

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unbatched counts the records that the client holds but has not added to a batch, because it lacks their topic's metadata.
// A flush during that wait ends the linger, so the client would send them in batches of arbitrary size.
type unbatched struct {
	count   atomic.Int64
	emptied chan struct{}
}

func newUnbatched() *unbatched { return &unbatched{emptied: make(chan struct{}, 1)} }

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned.
func (u *unbatched) OnProduceRecordPartitioned(*kgo.Record, int32) {
	if u.count.Add(-1) == 0 {
		select {
		case u.emptied <- struct{}{}:
		default:
		}
	}
}

// wait returns when all records are in batches, a record has failed, or ctx has ended.
func (u *unbatched) wait(ctx context.Context, failed <-chan struct{}) {
	for u.count.Load() > 0 {
		select {
		case <-u.emptied:
		case <-failed:
			return
		case <-ctx.Done():
			return
		}
	}
}
