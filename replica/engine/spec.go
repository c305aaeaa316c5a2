package engine

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/store"
)

// Spec names one partition to open.
type Spec struct {
	ID     kafkaproto.PartitionID
	TP     kafkaproto.TopicPartition
	Config store.Config
	// Replicas are all of them, those that come and those that go included, the preferred leader first.
	// None, or one: the partition is in its solo form.
	Replicas []Replica
	// Adding are not voters yet, Removing are to be none (KIP-455).
	Adding, Removing []Replica
	// Healing are those of Adding that replace a lost or corrupt replica.
	Healing []Replica
	// Lost are the ids of the replicas whose brokers have lost state. They stay offline and receive no messages.
	Lost []uint64
	// Managed: a group whatever the number of its replicas, that stays where it is until Place is called.
	// Replicas are who is known, Adding those of them that were none when the log began.
	Managed bool
	// First are the ids of the replicas that the partition was made with: the group's configuration before
	// its first entry, whatever has become of it since. None: those that are not being added.
	First []uint64
	// MinInSync is min.insync.replicas; it is capped at the number of voters.
	MinInSync int32
	// Failover is set for a partition with two replicas.
	Failover Failover
	// Ranked means that all of Replicas are in the order in which they should lead, not only the first.
	Ranked bool
	// Detour sends appends by the link of Engine.SetDetour where possible. A managed group ignores it.
	Detour bool
}

func (s *Spec) solo() bool { return len(s.Replicas) <= 1 && !s.Managed }
