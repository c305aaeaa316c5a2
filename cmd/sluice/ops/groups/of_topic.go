package groups

import (
	"cmp"
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// OfTopics returns, for each topic, the groups that have offsets or assignments in it, with their lag in that topic.
// If only some groups fail, it returns a map with the others, and the error.
func OfTopics(ctx context.Context, c *ops.Client, topics []string) (map[string][]Group, error) {
	all, incomplete := List(ctx, c)
	if len(all) == 0 {
		return nil, incomplete
	}
	names := make([]string, len(all))
	for i, g := range all {
		names[i] = g.Name
	}
	lagIn, err := c.Groups().TotalLag(ctx, names)
	if lagIn == nil {
		return nil, err
	}
	found := make(map[string][]Group)
	for _, topic := range topics {
		totals := lagIn(topic)
		for _, g := range all {
			if total := totals[g.Name]; total.Any {
				g.Lag, g.Members = total.Known(), &total.Members
				found[topic] = append(found[topic], g)
			}
		}
	}
	return found, cmp.Or(incomplete, err)
}
