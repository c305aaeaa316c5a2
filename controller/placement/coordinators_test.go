package placement

import (
	"fmt"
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
				c.Partitions[i].Topic = fmt.Sprint("t", i)
				if i < coordinators {
					c.Partitions[i].Topic = internal[i%len(internal)]
				}
			}

			fixedPoint(t, &c, DefaultLimits())
			var all, moved int64
			for i, p := range c.Partitions {
				all += p.Version - 1
				if i < coordinators {
					moved += p.Version - 1
				}
			}
			if all != 6 || int(moved) != max(coordinators-3, 0) {
				t.Errorf("%d coordinators, racks %v: %d of %d moves are theirs", coordinators, racks, moved, all)
			}
		}
	}
}
