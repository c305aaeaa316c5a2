package cli

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

const (
	// lookBound limits one inspection of the cluster when another will follow. A wait doubles it when it has been too short.
	lookBound = 5 * time.Second
)

// clusterView adds the planning of reassignments to a view of the cluster.
type clusterView struct{ *cluster.View }

func viewCluster(ctx context.Context, c *client) (*clusterView, error) {
	v, err := reassign.Inspect(ctx, c.service())
	return &clusterView{v}, err
}
