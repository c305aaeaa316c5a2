package reassign

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/controller/limit"
)

// CheckLimits returns the error with which a limit would reject moves to fewer replicas. A reassignment has no dry run.
func CheckLimits(ctx context.Context, c *ops.Client, moves []Move) error {
	fewest := make(map[string]int)
	for _, m := range moves {
		if len(m.To) > 0 && len(m.To) < len(m.From) {
			fewest[m.Topic] = min(cmp.Or(fewest[m.Topic], len(m.To)), len(m.To))
		}
	}

	var q prefixes.Query
	for _, topic := range slices.Sorted(maps.Keys(fewest)) {
		q.Planned = append(q.Planned, limit.Planned{Name: topic, Replicas: int16(fewest[topic])})
	}
	verdict, err := limits.Try(ctx, c, q)
	return cmp.Or(err, verdict.Err())
}
