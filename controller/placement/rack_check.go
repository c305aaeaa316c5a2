package placement

import (
	"fmt"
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
	return &part{Partition: Partition{Replicas: replicas, LeaderRacks: effectiveRacks(racks, c.brokers)}, topic: &topic{}}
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

// FullRack returns a listed rack that would get one of the replicas, if its brokers had the disk space.
func (c RackCheck) FullRack(racks []string, replicas []kafkaproto.NodeID) (rack string, ok bool) {
	_, full := c.w.gathering(c.part(racks, replicas), func(*part, *node) bool { return true })
	if _, adds := c.Adds(racks, replicas); adds || full == nil {
		return "", false
	}
	return full.Rack, true
}

// Objection says why Next would undo the reassignment of p to a non-empty list of brokers, or returns "". A replica may
// leave a listed rack if its broker is unusable or filling, or if the cluster does not balance automatically.
func (c RackCheck) Objection(p Partition, to []kafkaproto.NodeID, balances bool) string {
	if best := c.bestLeader(p.LeaderRacks, to); best != to[0] && to[0] != p.Replicas[0] {
		return fmt.Sprintf("Broker %d cannot be the preferred leader of %s:%d, because sluice.leader.racks prefers "+
			"the rack of broker %d. Choose that broker, or change the topic's setting.", to[0], p.Topic, p.ID.Partition, best)
	}

	back, adds := c.Adds(p.LeaderRacks, to)
	if !adds || !balances {
		return ""
	}

	rack := c.w.byID[back].Rack
	for _, n := range c.w.nodes {
		canStay := n.takes && n.Disk.Pressure() == 0
		if canStay && n.Rack == rack && slices.Contains(p.Replicas, n.ID) {
			return fmt.Sprintf("Partition %s:%d cannot leave rack %q, because sluice.leader.racks lists it and the balancer "+
				"would move a replica back. Keep broker %d, or change the topic's setting.", p.Topic, p.ID.Partition, rack, n.ID)
		}
	}
	return ""
}

// bestLeader returns the first replica, unless a broker that can lead is in a better rack.
func (c RackCheck) bestLeader(racks []string, replicas []kafkaproto.NodeID) kafkaproto.NodeID {
	best := c.w.byID[replicas[0]]
	if best == nil {
		return replicas[0]
	}

	for _, id := range replicas[1:] {
		n := c.w.byID[id]
		canLead := n != nil && !n.Fenced && !n.Stopping && !n.Draining
		if canLead && RackRank(racks, n.Rack) < RackRank(racks, best.Rack) {
			best = n
		}
	}
	return best.ID
}
