package httpapi

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/logdirs"
)

func listLogDirs(ctx context.Context, c *service.Client, r *Request) ([]logdirs.Dir, error) {
	dirs, err := logdirs.List(ctx, c, r.query["topic"]...)
	if len(dirs) == 0 {
		return dirs, err
	}

	r.Incomplete = err
	logdirs.AddWAL(ctx, c, dirs)
	return dirs, nil
}

func clusterStatus(ctx context.Context, c *service.Client, _ *Request) (cluster.StatusReport, error) {
	return cluster.Status(ctx, c)
}

func clusterHealth(ctx context.Context, c *service.Client, _ *Request) (cluster.HealthReport, error) {
	return cluster.Health(ctx, c)
}
