package operations

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestOneBrokerPerDisk has three hosts with two disks each. Brokers 1 and 2 share a host, as do 3 and 4, and 5 and 6.
func TestOneBrokerPerDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const partitions = 6
		s := site.New(t, 6, cluster.Options{Overrides: []string{
			"default.replication.factor=3", "offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
		}})
		for i, b := range s.Brokers {
			b.Override(fmt.Sprint("broker.rack=host", i/2))
		}
		s.Start()
		s.Healthy()
		s.Sluice(fmt.Sprint("topic create orders -p ", partitions))
		written := 0
		works := func() {
			t.Helper()
			for p := range partitions {
				s.Sluice(fmt.Sprint("produce orders -p ", p), "record")
			}
			written += partitions
			s.Expect(0, fmt.Sprintf(`^(record\n){%d}`, partitions), "consume orders -g billing -e")
			(&rig{s}).countsRecords("orders", written)
		}
		spansHosts := func() {
			t.Helper()
			used := map[int]bool{}
			for _, p := range site.JSON[[]struct{ Replicas []int }](s, "topic replicas orders") {
				var hosts []int
				for _, id := range p.Replicas {
					used[id], hosts = true, append(hosts, (id-1)/2)
				}
				if slices.Sort(hosts); !slices.Equal(hosts, []int{0, 1, 2}) {
					t.Fatalf("the replicas %v are not on three hosts", p.Replicas)
				}
			}
			if len(used) != len(s.Brokers) {
				t.Fatalf("only the disks %v have replicas", used)
			}
		}
		spansHosts()
		works()

		s.Brokers[2].Kill()
		s.Must(os.RemoveAll(s.Brokers[2].DataDir()))
		works()
		s.Start(3)
		s.Healthy()
		spansHosts()

		// Without the first host, a partition of the replaced disk needs that replica for its majority.
		s.Brokers[0].Kill()
		s.Brokers[1].Kill()
		works()
		s.Sluice("topic create during -p 1 -r 2")
		s.Start(1, 2)
		s.Healthy()
		works()

		s.Expect(0, `default.replication.factor +3`, "config get broker default.replication.factor")
		s.Expect(3, "no common value", "config get broker broker.rack")
	})
}
