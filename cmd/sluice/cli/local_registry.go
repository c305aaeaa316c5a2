package cli

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/controller/config"
)

// registryListener returns the address of a broker's schema registry. It has port 0 if the usual ports are near those of
// the cluster, whose later brokers must find theirs free.
func (l *local) registryListener(b *localBroker) string {
	const base = 8080
	if first := l.state.Brokers[0].Port; first > base-httpPorts-peerPorts && first <= base+peerPorts {
		return loopback(0)
	}
	return loopback(base + b.Broker)
}

// registryURL asks a running broker, because it may have taken another port. It returns "" if the broker does not tell.
func (b *localBroker) registryURL() string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address()), kgo.RequestRetries(0))
	if err != nil {
		return ""
	}
	defer cl.Close()
	described, _ := kadm.NewClient(cl).DescribeBrokerConfigs(ctx, int32(b.Broker)) // The broker may require a login.
	for _, resource := range described {
		for _, c := range resource.Configs {
			if c.Key == config.RegistryURLKey {
				return c.MaybeValue()
			}
		}
	}
	return ""
}
