package meta

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Cluster gives what the balancer looks at, as far as the metadata knows it: whoever asks adds what
// brokers tell (bytes, rates, leaders, replicas in sync, how long a broker is away).
func (i *Image) Cluster() placement.Cluster {
	c := placement.Cluster{Brokers: i.candidates(nil)}
	for t := range i.Topics() {
		for n, p := range t.Partitions {
			c.Partitions = append(c.Partitions, placement.Partition{
				ID:    kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)},
				Topic: t.Name, Version: p.Version, Replicas: p.Target(), Moving: !p.Settled(), Adding: p.Adding(),
				Removing: p.Removing(), Rebuilding: p.rebuilding(), AsPlaced: p.Version == 1, Leader: -1,
			})
		}
	}
	return c
}

// rebuilding returns the brokers that have lost their replica's data, and will receive it again.
func (p Partition) rebuilding() (brokers []kafkaproto.NodeID) {
	for _, r := range p.Replicas {
		if r.State == ReplicaHealing || (r.Lost && r.State == ReplicaActive) {
			brokers = append(brokers, r.Node)
		}
	}
	return brokers
}

// assignedPartition is a new partition whose replicas a client has listed. The balancer reorders followers only at version 1,
// so this one begins at version 2. Earlier levels keep their records as they were.
func (e *execution) assignedPartition(brokers []kafkaproto.NodeID) Partition {
	p := newPartition(brokers)
	if len(brokers) > 2 && e.image.FeatureLevel() >= feature.Level12 {
		p.Version++
	}
	return p
}

// candidates are all registered brokers, with what is on them.
func (i *Image) candidates(bytes map[kafkaproto.NodeID]int64) []placement.Broker {
	all := make([]placement.Broker, 0, len(i.nodes))
	for _, n := range i.Brokers() {
		b := placement.Broker{
			ID: n.ID, Rack: n.Rack, Fenced: n.Fenced, Stopping: n.Stopping, Draining: n.Draining,
			Cordoned: i.cordoned(n.ID), Bytes: bytes[n.ID],
		}
		b.Replicas, b.Leaders = i.ReplicasOn(n.ID)
		all = append(all, b)
	}
	return all
}

// candidates are the image's, with what the brokers have reported.
func (e *execution) candidates() []placement.Broker {
	all := e.image.candidates(e.env.Bytes)
	for i := range all {
		all[i].Disk = e.env.Disks[all[i].ID]
	}
	return all
}

// cordoned reports whether a broker gets no new replicas. A broker has one data directory, so any entry cordons it.
func (i *Image) cordoned(id kafkaproto.NodeID) bool {
	return i.BrokerConfig(nodeName(id))[config.CordonKey] != ""
}

// usable are the brokers that are there and shall stay.
func (e *execution) usable() []placement.Broker {
	return slices.DeleteFunc(e.candidates(), isUnusable)
}

func isUnusable(b placement.Broker) bool { return b.Fenced || b.Draining || b.Stopping || b.Cordoned }

func targets(t *Topic) [][]kafkaproto.NodeID {
	all := make([][]kafkaproto.NodeID, len(t.Partitions))
	for n, p := range t.Partitions {
		all[n] = p.Target()
	}
	return all
}

// Add has the command carry out moves. It compares versions, so that a move that was overtaken is
// refused.
func (c *AlterPartitionReassignments) Add(moves ...placement.Move) {
	for _, m := range moves {
		c.Partitions = append(c.Partitions, ReassignPartition{
			Topic: m.Topic, Partition: m.Partition.Partition, Replicas: m.To, IfVersion: m.Version,
		})
	}
}
