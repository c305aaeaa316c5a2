package groups

import (
	"cmp"
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// ActiveReaders returns, by topic, the consumer groups whose members read it or one of its views. It omits the groups
// that the client may not describe. With an error, it also omits some that did not respond promptly.
func ActiveReaders(ctx context.Context, c *service.Client) (map[string][]string, error) {
	ctx, cancel := service.Optional(ctx)
	defer cancel()

	listed, incomplete := c.Groups().List(ctx)
	var names []string
	for _, g := range listed {
		// A share group starts a new partition at offset 0, and Kafka Streams does so by default.
		if g.ProtocolType == "consumer" && g.State != "Empty" {
			names = append(names, g.Group)
		}
	}
	if len(names) == 0 {
		return nil, incomplete
	}

	described, err := c.Groups().DescribeVisible(ctx, names...) // With an error, it has the other groups.
	readers := make(map[string][]string)
	for _, g := range described {
		for topic := range g.Topics() {
			readers[topic] = append(readers[topic], g.Name)
		}
	}

	var read []settings.Resource
	for topic := range readers {
		read = append(read, settings.Topic(topic))
	}
	sources, _ := settings.Values(ctx, c, read, config.ViewSource) // Without them, only the readers of views are missing.
	for view, source := range sources {
		readers[source] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(readers[source], readers[view]))))
	}
	return readers, cmp.Or(incomplete, err)
}
