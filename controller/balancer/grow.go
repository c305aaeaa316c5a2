package balancer

import (
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The copy of a tiny partition ends long before the next plan, so tinyPerMove of them count as one move.
const (
	tinyBytes   = 1 << 20
	tinyPerMove = 10
)

// growthCost is in copies of tiny partitions.
func growthCost(bytes int64) int {
	if bytes <= tinyBytes {
		return 1
	}
	return tinyPerMove
}

// grow gives internal and provisional topics the replicas that they lack, once there are enough brokers.
func grow(s sight, c *placement.Cluster, l *loads, moves int) []decision {
	budget := moves * tinyPerMove
	for i := range c.Partitions {
		part := &c.Partitions[i]
		if len(part.Adding) > len(part.Removing) && !part.Overdue {
			budget -= growthCost(part.Bytes)
		}
	}
	if budget <= 0 {
		return nil
	}

	cmd := meta.GrowInternalTopics{Max: budget, Provisional: provisionalTopicsFit(s, c)}
	_, result, err := s.image.Execute(cmd, s.env)
	if err != nil {
		return nil
	}

	cmd.Max = 0
	for _, next := range result.(meta.PartitionsReassigned).Partitions { // A lower Max grows the first of these.
		id := kafkaproto.PartitionID{Topic: s.image.Topic(next.Topic).ID, Partition: next.Partition}
		budget -= growthCost(l.of[id].Bytes)
		if budget < 0 {
			break
		}
		cmd.Max++
	}
	if cmd.Max == 0 {
		return nil
	}
	return []decision{{cmd, []string{"raising the replication factor of topics that were created on fewer brokers"}}}
}

// provisionalTopicsFit reports whether there are provisional topics, and every broker has space for a replica of all of them.
func provisionalTopicsFit(s sight, c *placement.Cluster) bool {
	found := false
	needed := make([]int64, len(c.Brokers))
	for i := range c.Partitions {
		part := &c.Partitions[i]
		if !s.image.TopicByID(part.ID.Topic).Provisional() {
			continue
		}

		found = true
		for n, b := range c.Brokers {
			if !slices.Contains(part.Replicas, b.ID) || slices.Contains(part.Adding, b.ID) {
				needed[n] += part.Bytes
			}
		}
	}

	for n, b := range c.Brokers {
		if !b.Disk.Takes(needed[n], s.minFree) {
			return false
		}
	}
	return found
}
