package internaltopics

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestFactorTwoSurvivesABrokerFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "offsets.topic.replication.factor=2", "offsets.topic.num.partitions=3")
		s.Sluice("topic create orders -p 1 -r 3")
		s.Produce("orders", 0, 10)
		groups := []string{"a", "b", "c"} // one for each partition
		for _, group := range groups {
			s.Sluice("group seek " + group + " -t orders --to 7")
		}
		s.Await(`__consumer_offsets +3 +3\b`, "topic list --internal")
		s.Healthy()

		s.Brokers[2].Kill()
		for _, group := range groups {
			s.Await(`\b7\n`, "group offsets "+group+" -o name")
		}
	})
}
