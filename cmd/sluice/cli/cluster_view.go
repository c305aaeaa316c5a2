package cli

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
)

const (
	// answerBound limits a request whose response is optional.
	answerBound = 2 * time.Second
	// lookBound limits one inspection of the cluster when another will follow.
	lookBound = 5 * time.Second
)

// clusterView adds the planning of reassignments to a view of the cluster.
type clusterView struct{ *cluster.View }

func viewCluster(ctx context.Context, c *client) (*clusterView, error) {
	v, err := cluster.Inspect(ctx, c.service())
	if err == nil && len(v.DeniedTopics) > 0 { // A plan depends on min.insync.replicas and must leave out views.
		err = kafkaf("settings of "+v.DeniedTopics[0], kerr.TopicAuthorizationFailed, "")
	}
	return &clusterView{v}, err
}
