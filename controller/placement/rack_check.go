package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// RackCheck predicts what Next does about the LeaderRacks of single partitions, whose sizes it does not know.
type RackCheck struct {
	w       *work
	brokers []Broker
	outage  bool
}

// NewRackCheck returns the check for a cluster with these brokers.
func NewRackCheck(brokers []Broker) RackCheck {
	w := newWork(Cluster{Brokers: brokers}, DefaultLimits())
	return RackCheck{w: w, brokers: brokers, outage: w.waiting()}
}

func (c RackCheck) part(racks []string, replicas []kafkaproto.NodeID) *part {
	return &part{Partition: Partition{Replicas: replicas, LeaderRacks: effectiveRacks(racks, c.brokers)}}
}

// Adds returns the broker in a listed rack to which Next moves one of the replicas, as soon as no broker is away.
func (c RackCheck) Adds(racks []string, replicas []kafkaproto.NodeID) (id kafkaproto.NodeID, ok bool) {
	_, to := c.w.gathering(c.part(racks, replicas), c.w.hasSpaceToLead)
	if to == nil {
		return -1, false
	}
	return to.ID, true
}

// Changes reports whether Next would now reorder the replicas, or move one to a listed rack.
func (c RackCheck) Changes(racks []string, replicas []kafkaproto.NodeID) bool {
	if c.w.takers > 0 && !slices.Equal(c.w.inRackOrder(c.part(racks, replicas), replicas), replicas) {
		return true
	}

	_, adds := c.Adds(racks, replicas)
	return adds && !c.outage
}
