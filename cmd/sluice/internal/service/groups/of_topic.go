package groups

import (
	"context"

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
	totals, err := c.Groups().TotalLag(ctx, described, topic)
	for _, g := range all {
		if total := totals[g.Name]; total.Any {
			g.Lag = total.Known()
			found = append(found, g)
		}
	}
	return found, err
}
