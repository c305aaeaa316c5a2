package httpapi

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/logdirs"
)

func listLogDirs(ctx context.Context, c *service.Client, r *Request) ([]logdirs.Dir, error) {
	return logdirs.List(ctx, c, r.query["topic"]...)
}
