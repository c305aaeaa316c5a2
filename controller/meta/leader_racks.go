package meta

import (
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

// RackCheck returns the check for the registered brokers. It does not know their disks.
func (i *Image) RackCheck() placement.RackCheck { return placement.NewRackCheck(i.candidates(nil)) }

// checkRacks rejects a reassignment that the balancer would undo, if it comes from Sluice's own tools. They send
// IfReplicas, and would wait for what they asked for. Kafka's tools generate plans without regard to leader racks, so
// their requests pass, and the balancer corrects the result.
func (e *execution) checkRacks(t *Topic, r ReassignPartition) error {
	racks := e.image.LeaderRacks(t.Config, e.env.Static)
	if len(racks) == 0 || r.IfReplicas == nil {
		return nil
	}

	p := placement.Partition{
		ID:    kafkaproto.PartitionID{Topic: t.ID, Partition: r.Partition},
		Topic: t.Name, Replicas: t.Partitions[r.Partition].Target(), LeaderRacks: racks,
	}
	balances := e.layers.BrokerFlag("sluice.balancer.enable")
	if why := placement.NewRackCheck(e.candidates()).Objection(p, r.Replicas, balances); why != "" {
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s", why)
	}
	return nil
}
