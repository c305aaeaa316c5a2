package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// blockerCheck finds the groups that block acked retention. At a distance it starts while the brokers are being probed.
type blockerCheck struct {
	client  *ops.Client
	running sync.WaitGroup
	cancel  context.CancelFunc // nil unless it has started early

	groups map[string][]string
	found  []groupadmin.Blocker
	err    error
}

// start has an effect only once.
func (b *blockerCheck) start(ctx context.Context, v *View) {
	if b.cancel != nil || len(v.ackedGroups) == 0 || !roundtrip.Far(ctx) {
		return
	}

	ctx, b.cancel = context.WithCancel(ctx)
	b.groups = v.ackedGroups
	b.running.Go(func() { b.found, b.err = b.client.Groups().Blockers(ctx, b.groups) })
}

// result checks again if the early check has failed, perhaps in a failover, or was for other groups.
func (b *blockerCheck) result(ctx context.Context, v *View) ([]groupadmin.Blocker, error) {
	if b.cancel != nil && maps.EqualFunc(b.groups, v.ackedGroups, slices.Equal) {
		b.running.Wait()
		if b.err == nil || ctx.Err() != nil {
			return b.found, b.err
		}
	}
	return b.client.Groups().Blockers(ctx, v.ackedGroups)
}

func (b *blockerCheck) stop() {
	if b.cancel != nil {
		b.cancel()
	}
	b.running.Wait()
}
