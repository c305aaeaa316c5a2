package operations

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestABrokerOfAZooKeeperClusterSaysThatItIsAlone(t *testing.T) {
	const connect = "zookeeper.connect=zookeeper:2181"
	bubble.Test(t, func(t *testing.T) {
		// Only a data directory that exists can start in this way.
		s := site.Start(t, 1, "node.id=2")
		s.Stop()
		s.Brokers[0].OverrideIf(true, connect)
		s.Start()
		cleared := s.Problem("zookeeper_ignored")
		s.Expect(0, `warning: node 2 is a cluster of its own.*sluice\.seeds`, "cluster health")

		s.Stop()
		s.Brokers[0].OverrideIf(false, connect)
		s.Start()
		cleared()

		// One broker with id 1 is the usual single node, and two have seeds.
		for _, brokers := range []int{1, 2} {
			other := site.Start(t, brokers, connect)
			other.Healthy()
			if report := other.Sluice("cluster health"); strings.Contains(report, "zookeeper") {
				t.Errorf("%d brokers: %s", brokers, report)
			}
		}
	})
}
