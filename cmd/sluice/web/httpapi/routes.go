package httpapi

import (
	"context"
	_ "embed"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// OpenAPI is the description of the HTTP API.
//
//go:embed openapi.yaml
var OpenAPI string

// Route is one operation.
type Route struct {
	Pattern    string   // for http.ServeMux
	Parameters []string // of the query
	handle     handler
}

const recordsPattern = "POST /api/v1/topics/{topic}/records"

// Produces reports whether the route writes records. Its body may then have MaxRecordsBytes.
func (route Route) Produces() bool { return route.Pattern == recordsPattern }

type handler func(context.Context, *ops.Client, *Request) error

// Routes returns the operations.
func Routes() []Route {
	change := []string{"dry_run"}
	return []Route{
		{"GET /api/v1/topics", []string{"internal", "match"}, returning(listTopics)},
		{"POST /api/v1/topics", change, returning(createTopic)},
		{"GET /api/v1/topics/{topic}", nil, returning(describeTopic)},
		{"DELETE /api/v1/topics/{topic}", change, returning(deleteTopic)},
		{"POST /api/v1/topics/{topic}/partitions", change, returning(addPartitions)},
		{"POST /api/v1/topics/{topic}/trim", change, returning(trimTopic)},
		{recordsPattern, change, returning(produceRecords)},
		{"GET /api/v1/topics/{topic}/config", nil, returning(describeSettings)},
		{"PATCH /api/v1/topics/{topic}/config", change, returning(alterSettings)},
		{"GET /api/v1/groups", nil, returning(listGroups)},
		{"GET /api/v1/groups/{group}", nil, returning(describeGroup)},
		{"DELETE /api/v1/groups/{group}", change, returning(deleteGroup)},
		{"GET /api/v1/groups/{group}/offsets", nil, returning(groupOffsets)},
		{"DELETE /api/v1/groups/{group}/offsets/{topic}", change, returning(deleteOffsets)},
		{"POST /api/v1/groups/{group}/seek", change, returning(seekGroup)},
		{"GET /api/v1/groups/{group}/config", nil, returning(describeSettings)},
		{"PATCH /api/v1/groups/{group}/config", change, returning(alterSettings)},
		{"GET /api/v1/blocked-users", nil, returning(listBlocked)},
		{"POST /api/v1/blocked-users", change, returning(blockUser)},
		{"DELETE /api/v1/blocked-users/{user}", change, returning(unblockUser)},
		{"GET /api/v1/cluster", nil, returning(clusterStatus)},
		{"GET /api/v1/cluster/health", nil, returning(clusterHealth)},
		{"GET /api/v1/cluster/log-dirs", []string{"topic"}, returning(listLogDirs)},
		{"GET /api/v1/cluster/brokers/{broker}/config", nil, returning(describeSettings)},
		{"PATCH /api/v1/cluster/brokers/{broker}/config", change, returning(alterSettings)},
	}
}

func returning[T any](f func(context.Context, *ops.Client, *Request) (T, error)) handler {
	return func(ctx context.Context, c *ops.Client, r *Request) (err error) {
		r.Result, err = f(ctx, c, r)
		return err
	}
}
