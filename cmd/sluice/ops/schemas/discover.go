package schemas

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Discover returns the URLs at which the brokers serve the cluster's registry. Its error is of kind NotFound if no
// broker serves one.
func Discover(ctx context.Context, c *ops.Client) (urls []string, clusterID string, err error) {
	first, cluster, err := registryURL(ctx, c.Client)
	if err != nil {
		return nil, "", err
	}
	others, cancel := ops.Optional(ctx)
	defer cancel()
	urls = make([]string, len(cluster.Brokers))
	task.Parallel(ctx, len(urls), func(i int) { // A broker that does not respond is no use as a fallback.
		urls[i], _, _ = registryURL(others, c.Broker(int(cluster.Brokers[i].NodeID)))
	})
	urls = slices.DeleteFunc(urls, func(url string) bool { return url == "" || url == first })
	if first != "" {
		urls = slices.Insert(urls, 0, first)
	}
	if len(urls) == 0 {
		return nil, "", ops.Errorf(ops.NotFound, "no broker serves a schema registry; set sluice.schema.registry.listeners on the "+
			"brokers, or name another registry")
	}
	return urls, cluster.ClusterID, nil
}

// CheckCluster fails if the registry belongs to another cluster. From a client's machine, the address that a broker
// reports can lead to another registry, whose ids mean other schemas.
func (r *Registry) CheckCluster(ctx context.Context, clusterID string) error {
	type scope struct{ Clusters map[string]string }
	about, err := get[struct{ Scope scope }](ctx, r, "/v1/metadata/id")
	if id := about.Scope.Clusters["kafka-cluster"]; id != "" && id != clusterID {
		return ops.Errorf(ops.Conflict, "the registry URL that the brokers report leads to cluster %.40q, not %q; "+
			"set sluice.schema.registry.advertised.url on the brokers, or name the registry", id, clusterID)
	}
	if unsupported(err) {
		return nil
	}
	return err
}

func registryURL(ctx context.Context, broker kmsg.Requestor) (string, *kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	calls.RegistryURL.Ask(&req.UnknownTags)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return "", nil, err
	}
	url, _ := calls.RegistryURL.Get(&resp.UnknownTags)
	return string(url), resp, nil
}
