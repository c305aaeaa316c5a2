package meta

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Eligible names the replicas of a two-replica partition that may continue alone (docs/reference/cluster.md).
type Eligible struct {
	// Replicas holds at most two replica ids. An id is never reused, so it identifies an incarnation.
	Replicas []uint64 `json:"replicaIds"`
	// Barrier is a Raft index that these replicas have reached.
	Barrier uint64 `json:"barrier"`
}

// SetEligible changes the eligible replicas of partitions. Each change succeeds or fails on its own.
type SetEligible struct{ Changes []EligibleChange }

// EligibleChange is a replica's claim if it names one replica, which must be eligible already. If it names two, it is the
// leader's report that both hold every committed entry. It applies only if the partition is at Version.
type EligibleChange struct {
	Partition kafkaproto.PartitionID
	Version   int64
	Eligible  Eligible
}

// EligibleSet is the result of SetEligible. Applied has one element for each change.
type EligibleSet struct{ Applied []bool }

func (SetEligible) command() {}
func (EligibleSet) result()  {}

// Eligibility returns the eligible replicas of a partition. It returns false unless the partition has two replicas, not
// counting those that a reassignment is adding. It always returns false for a coordinator's log and below feature level 5.
func (i *Image) Eligibility(t *Topic, partition int32) (Eligible, bool) {
	p := t.Partitions[partition]
	switch {
	case t.Internal || len(p.reverted()) != 2 || i.FeatureLevel() < feature.Level5:
		return Eligible{}, false
	case p.Eligible != nil:
		return *p.Eligible, true
	case p.First == 2:
		return Eligible{Replicas: []uint64{1, 2}}, true
	}
	return Eligible{}, true
}

// FailsOver reports whether the settings let a two-replica partition of the topic continue on one replica.
func (t *Topic) FailsOver(settings *config.Topic) bool {
	mode := settings.TwoReplicaFailover
	return settings.MinInsync <= 1 && (mode == "true" || mode == "auto" && t.autoFailover)
}

func (e *execution) setEligible(c SetEligible) Result {
	res := EligibleSet{Applied: make([]bool, len(c.Changes))}
	changes := e.newChanges()
	for at, change := range c.Changes {
		t, n := e.image.TopicByID(change.Partition.Topic), change.Partition.Partition
		if t == nil || n < 0 || int(n) >= len(t.Partitions) || changes.seen[change.Partition] || !e.allowsEligible(t, change) {
			continue
		}
		// The version advances even if the replicas stay the same, which voids every report that is still in flight.
		next := t.Partitions[n]
		next.Version++
		next.Eligible = &Eligible{Replicas: slices.Clone(change.Eligible.Replicas), Barrier: change.Eligible.Barrier}
		changes.add(t, n, next)
		changes.seen[change.Partition], res.Applied[at] = true, true
	}
	changes.emit()
	return res
}

func (e *execution) allowsEligible(t *Topic, c EligibleChange) bool {
	p, ids := t.Partitions[c.Partition.Partition], c.Eligible.Replicas
	now, ok := e.image.Eligibility(t, c.Partition.Partition)
	if !ok || p.Version != c.Version {
		return false
	}
	for _, id := range ids {
		if !slices.ContainsFunc(p.Replicas, func(r Replica) bool { return r.ID == id && !r.Lost }) {
			return false
		}
	}
	if len(ids) == 1 {
		return slices.Contains(now.Replicas, ids[0]) && c.Eligible.Barrier == now.Barrier
	}
	return len(ids) == 2 && ids[0] != ids[1]
}
