package placement

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestBalancerAddsNothingToCordonedBroker(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := roll(t).cluster()
		c.Brokers[0].Draining, c.Brokers[len(c.Brokers)-1].Cordoned = true, true
		c.Brokers = append(c.Brokers, Broker{ID: 20, Cordoned: true}, Broker{ID: 21})
		run(t, &c, testLimits())
		for _, p := range c.Partitions {
			if slices.Contains(p.Replicas, 20) {
				t.Fatalf("%v includes the cordoned broker", p.Replicas)
			}
		}
	})
}
