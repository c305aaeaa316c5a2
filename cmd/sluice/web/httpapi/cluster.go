package httpapi

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
)

func listLogDirs(ctx context.Context, c *ops.Client, r *Request) ([]logdirs.Dir, error) {
	dirs, err := logdirs.List(ctx, c, r.query["topic"]...)
	if len(dirs) == 0 {
		return dirs, err
	}

	r.Incomplete = err
	logdirs.AddWAL(ctx, c, dirs)
	return dirs, nil
}

func clusterStatus(ctx context.Context, c *ops.Client, _ *Request) (cluster.StatusReport, error) {
	return cluster.Status(ctx, c)
}

func clusterHealth(ctx context.Context, c *ops.Client, _ *Request) (cluster.HealthReport, error) {
	return cluster.Health(ctx, c)
}
