package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Each partition of a topic must finish its reassignment by itself, because a change of its neighbours does not restart it.
func TestPartitionsOfOneTopicMoveThroughFailovers(t *testing.T) {
	const partitions = 12
	for _, replicas := range []string{"4,2", "4,2,1"} {
		t.Run(strings.ReplaceAll(replicas, ",", "-"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 4, noBalancer)
				s.Healthy()
				s.Sluice(fmt.Sprint("topic create t -p ", partitions, " -r ", strings.Count(replicas, ",")+1))
				move := "partition move --timeout 2m"
				for p := range partitions {
					s.Sluice(fmt.Sprint("produce t -p ", p), site.Numbers(0, 10)...)
					move += fmt.Sprint(" t/", p)
				}

				settled := func() {
					s.Sluice("cluster wait --healthy --timeout 2m")
					s.countsRecords("t", 10*partitions)
				}
				bounce := func(broker int) {
					s.Brokers[broker-1].Kill()
					time.Sleep(3 * time.Second)
					s.Start(broker)
				}

				s.Brokers[3].Kill()
				s.Sluice(move + " --to " + replicas)
				s.Sluice(move + " --cancel")
				s.Start(4)
				bounce(1)
				settled()

				s.Sluice(move + " --to " + replicas)
				bounce(2)
				s.Sluice(move + " --wait --to " + replicas)
				settled()

				s.replaceDisk(s.Brokers[3])
				settled()

				s.Sluice("cluster drain 4")
				bounce(1)
				s.Sluice("cluster drain 4 --wait --timeout 2m")
				settled()
			})
		})
	}
}
