package meta

import (
	"math"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// internalReplicas returns the replication factor of a coordinator's topic, given its setting and the usable brokers.
//
// An even number of Raft voters tolerates no more failures than one voter less, so the result is even only if the
// setting asks for exactly as many replicas as there are brokers.
func internalReplicas(level feature.Level, setting, brokers int) int {
	if level < feature.Level10 {
		if setting >= 3 && brokers >= 3 {
			return 3
		}
		return 1
	}

	if setting == brokers {
		return setting
	}
	if setting < brokers {
		return setting | 1 // rounds up to an odd number
	}
	return max(brokers-1, 0) | 1 // rounds down to an odd number, but not below 1
}

// growInternalTopics adds replicas to the partitions that have fewer than internalReplicas. It never removes one.
func (e *execution) growInternalTopics(c GrowInternalTopics) Result {
	var res PartitionsReassigned
	changes := e.newChanges()
	left := c.Max
	if left == 0 {
		left = math.MaxInt
	}

	usable := e.usable()
	for _, topic := range [...]struct{ name, key string }{
		{ConsumerOffsets, "offsets.topic.replication.factor"},
		{TransactionState, "transaction.state.log.replication.factor"},
		{ShareGroupState, "share.coordinator.state.topic.replication.factor"},
	} {
		if t := e.image.Topic(topic.name); t != nil {
			replicas := internalReplicas(e.image.FeatureLevel(), int(e.number(topic.key)), len(usable))
			res.Partitions = append(res.Partitions, e.growInternal(changes, t, usable, replicas, left-len(res.Partitions))...)
		}
	}

	if c.Provisional && e.image.growsProvisional(e.env.Static) {
		for t := range e.image.Topics() {
			if t.provisional && !e.image.Seeding(t) {
				res.Partitions = append(res.Partitions, e.growInternal(changes, t, usable, safeReplication, left-len(res.Partitions))...)
			}
		}
	}

	changes.emit()
	return res
}

// Grows reports whether a balancer with this configuration gives the topic three replicas, if the brokers have the space.
func (i *Image) Grows(t *Topic, controller *config.Static) bool {
	return t.provisional && !i.Seeding(t) && i.growsProvisional(controller)
}

func (i *Image) growsProvisional(controller *config.Static) bool {
	usable := slices.DeleteFunc(i.candidates(nil), isUnusable)
	return len(usable) >= safeReplication && i.DefaultReplication(controller) > 1
}

func (e *execution) growInternal(changes *changes, t *Topic, usable []placement.Broker, replicas, atMost int) (rows []ReassignedPartition) {
	have := targets(t)
	racks := e.image.LeaderRacks(t.Config, e.env.Static)
	for n, p := range t.Partitions {
		if !p.Settled() || len(p.Replicas) >= replicas || len(rows) >= atMost {
			continue
		}
		have[n] = placement.Extend(usable, p.Target(), placement.Request{Topic: t.Name, Have: have, Replication: replicas, LeaderRacks: racks})
		next, _ := p.retarget(have[n])
		changes.add(t, int32(n), next)
		rows = append(rows, ReassignedPartition{Topic: t.Name, Partition: int32(n), Version: next.Version})
	}
	return rows
}
