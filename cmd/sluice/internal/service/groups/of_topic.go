package groups

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
)

// OfTopic returns the groups that have offsets or assignments in a topic, with their lag in that topic.
func OfTopic(ctx context.Context, c *service.Client, topic string) (found []Group, err error) {
	all, err := List(ctx, c)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	names := make([]string, len(all))
	for i, g := range all {
		names[i] = g.Name
	}
	described, err := c.Groups().Describe(ctx, names...)
	if err != nil {
		return nil, err
	}
	lags, err := c.Groups().Lag(ctx, described)
	for _, g := range all {
		partitions := slices.DeleteFunc(lags[g.Name], func(p groupadmin.PartitionLag) bool { return p.Topic != topic })
		if len(partitions) == 0 {
			continue
		}
		g.Lag = new(int64)
		for _, p := range partitions {
			if *g.Lag += p.Lag; p.End < 0 {
				g.Lag = nil
				break
			}
		}
		found = append(found, g)
	}
	return found, err
}
