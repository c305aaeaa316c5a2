package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// LeaderRacks returns the racks in which a topic with these overrides wants its leaders, the best first.
//
// A static default can differ between nodes. Only the active controller orders replicas by the result, so that is harmless.
func (i *Image) LeaderRacks(overrides map[string]string, static *config.Static) []string {
	if i.FeatureLevel() < feature.Level10 {
		return nil
	}
	return config.NewLayers(static, i.BrokerConfig(""), nil).LeaderRacks(overrides)
}

// BetterLeader returns the replica in the best rack, if that rack is better than the first replica's. It skips brokers that
// are fenced, stopping or draining.
func (i *Image) BetterLeader(racks []string, replicas []kafkaproto.NodeID) (id kafkaproto.NodeID, ok bool) {
	best := len(racks)
	for at, replica := range replicas {
		n := i.Node(replica)
		if n == nil || (at > 0 && (!n.Active() || n.Draining)) {
			continue
		}
		if rank := placement.RackRank(racks, n.Rack); rank < best {
			id, ok = replica, at > 0
			best = rank
		}
	}
	return id, ok
}

// checkLeaderRack rejects the choice of a preferred leader that the balancer would undo.
//
// Kafka's tools generate plans without regard to the order, so a request that changes the brokers passes, and the balancer
// orders them later. Sluice's own tools, which send IfReplicas, would wait for the order that they asked for.
func (e *execution) checkLeaderRack(t *Topic, r ReassignPartition) error {
	racks := e.image.LeaderRacks(t.Config, e.env.Static)
	current := t.Partitions[r.Partition].Target()
	if len(racks) == 0 || r.Replicas[0] == current[0] {
		return nil
	}

	sameBrokers := slices.Equal(slices.Sorted(slices.Values(current)), slices.Sorted(slices.Values(r.Replicas)))
	better, found := e.image.BetterLeader(racks, r.Replicas)
	if !found || (!sameBrokers && r.IfReplicas == nil) {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "Broker %d cannot be the preferred leader of %s:%d, because %s prefers the rack of "+
		"broker %d. Choose that broker, or change the topic's setting.", r.Replicas[0], t.Name, r.Partition, config.LeaderRacksKey, better)
}

// RackCheck returns the check for the registered brokers. It does not know their disks.
func (i *Image) RackCheck() placement.RackCheck { return placement.NewRackCheck(i.candidates(nil)) }

// checkListedRacks rejects a move out of a listed rack if the balancer would move a replica back there. As in
// checkLeaderRack, the plans of Kafka's tools pass. A replica may always leave a broker that is unusable or filling.
func (e *execution) checkListedRacks(t *Topic, r ReassignPartition) error {
	racks := e.image.LeaderRacks(t.Config, e.env.Static)
	if len(racks) == 0 || r.IfReplicas == nil || !e.layers.BrokerFlag("sluice.balancer.enable") {
		return nil
	}

	back, found := placement.NewRackCheck(e.candidates()).Adds(racks, r.Replicas)
	if !found {
		return nil
	}

	rack, current := e.image.Node(back).Rack, t.Partitions[r.Partition].Target()
	for _, b := range e.usable() {
		if b.Rack == rack && slices.Contains(current, b.ID) && b.Disk.Pressure() == 0 {
			return kafkaproto.Faultf(kerr.PolicyViolation, "Partition %s:%d cannot leave rack %q, because %s lists it and the balancer "+
				"would move a replica back. Keep broker %d, or change the topic's setting.", t.Name, r.Partition, rack, config.LeaderRacksKey, b.ID)
		}
	}
	return nil
}
