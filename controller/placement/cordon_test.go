package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestBalancerAddsNothingToCordonedBroker(t *testing.T) {
	// With this seed, a mean that included the cordoned brokers would make a correct plan look worse.
	checkCordon(t, dice{rand.New(rand.NewPCG(0xfb2ac, 0))}.cluster())
	rapid.Check(t, func(t *rapid.T) { checkCordon(t, roll(t).cluster()) })
}

func checkCordon(t tb, c Cluster) {
	t.Helper()
	c.Brokers[0].Draining, c.Brokers[len(c.Brokers)-1].Cordoned = true, true
	c.Brokers = append(c.Brokers, Broker{ID: 20, Cordoned: true}, Broker{ID: 21})
	run(t, &c, testLimits())
	for _, p := range c.Partitions {
		if slices.Contains(p.Replicas, 20) {
			t.Fatalf("%v includes the cordoned broker", p.Replicas)
		}
	}
}
