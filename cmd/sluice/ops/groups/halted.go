package groups

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Halted returns the problems that keep a share group from finishing some partitions of a topic, if each of these has no
// other work than records that wait for the operator. It returns nothing if any may still progress, or a broker fails.
func Halted(ctx context.Context, c *ops.Client, group, topic string, partitions []int32) []Problem {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil
	}

	var halted []calls.Stuck
	for _, broker := range brokers {
		found, err := stuckOn(ctx, c, broker.NodeID)
		if err != nil {
			c.ForceMetadataRefresh() // The broker may have left since the client listed it.
			return nil
		}
		for _, s := range found {
			if s.Halted && s.Group == group && s.Topic == topic {
				halted = append(halted, s)
			}
		}
	}

	for _, partition := range partitions {
		if !slices.ContainsFunc(halted, func(s calls.Stuck) bool { return s.Partition == partition }) {
			return nil
		}
	}

	var problems []health.Problem
	for _, s := range halted {
		problems = append(problems, s.Problem())
	}
	return stuckProblems(problems)
}
