package placement

import (
	"slices"
	"testing"
)

// Broker 1 leads all nine partitions, and must give up six.
func TestCoordinatorsMoveLast(t *testing.T) {
	internal := []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}
	for _, racks := range [][]string{nil, {"a"}} {
		for coordinators := range 10 {
			c := Cluster{Brokers: brokersIn("a", "a", "a"), Partitions: parts(5, slices.Repeat([]ids{{1, 2, 3}}, 9)...)}
			for i := range c.Partitions {
				c.Partitions[i].LeaderRacks = racks
				if i < coordinators {
					c.Partitions[i].Topic = internal[i%len(internal)]
				}
			}

			plan := Next(c, DefaultLimits())
			moved := slices.DeleteFunc(slices.Clone(plan.Moves), func(m Move) bool { return m.Topic == "t" })
			if len(plan.Moves) != 6 || len(moved) != max(coordinators-3, 0) {
				t.Errorf("%d coordinators, racks %v:\n%s", coordinators, racks, tell(plan))
			}
		}
	}
}
