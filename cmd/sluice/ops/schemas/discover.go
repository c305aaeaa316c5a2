package schemas

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Discover returns the URLs at which the brokers serve the cluster's registry. Its error is of kind NotFound if no
// broker serves one.
func Discover(ctx context.Context, c *ops.Client) (urls []string, clusterID string, err error) {
	cluster, err := calls.DescribeCluster(ctx, c, calls.RegistryURL.With(calls.Empty{}))
	if err != nil {
		return nil, "", err
	}
	first, _ := calls.RegistryURL.Get(&cluster.UnknownTags)
	if first != "" {
		urls = append(urls, string(first))
	}

	others, cancel := ops.Optional(ctx)
	defer cancel()
	replies, _ := calls.SendAll(others, calls.RegistryURL, c.Broker, calls.BrokerIDs(cluster), calls.Empty{}) // It needs no permission.
	for _, r := range replies {
		if r.Value != "" && r.Value != first { // A broker that does not respond is no use as a fallback.
			urls = append(urls, string(r.Value))
		}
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
