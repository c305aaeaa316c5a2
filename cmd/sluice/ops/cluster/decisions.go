package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Decisions returns the brokers' recent decisions about clients, newest first, and a sentence for each broker that
// reported none because of a fault or its release.
func Decisions(ctx context.Context, c *ops.Client) (all []activity.Decision, missing []string, _ error) {
	listed, err := c.Brokers(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	replies, err := calls.SendAll(ctx, calls.Decisions, c.Broker, listed.NodeIDs(), calls.Empty{})
	if err != nil {
		return nil, nil, err
	}

	all = []activity.Decision{}
	for _, r := range replies {
		if r.Err != nil {
			missing = append(missing, r.Err.Error())
		}
		all = append(all, r.Value.Decisions...)
	}
	slices.SortStableFunc(all, func(a, b activity.Decision) int { return cmp.Compare(b.LastMs, a.LastMs) })
	return all, missing, nil
}
