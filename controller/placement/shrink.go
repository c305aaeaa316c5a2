package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Shrink takes replicas away from a partition, down to r.Replication; r.Count is not looked at. Each
// next one to go is, in this order: on the least available broker, not in sync, not the preferred
// leader, in the rack with the most replicas of the partition, in the worst of r.LeaderRacks, on the broker
// with the most replicas of the topic, with the most replicas at all, with the most bytes.
func Shrink(brokers []Broker, replicas, inSync []kafkaproto.NodeID, r Request) []kafkaproto.NodeID {
	p := newPlacer(brokers, r)
	left := slices.Clone(replicas)
	if len(left) > r.Replication { // The balancer may not have put the best rack first yet.
		slices.SortStableFunc(left, func(a, b kafkaproto.NodeID) int { return cmp.Compare(p.rank(a), p.rank(b)) })
	}

	for len(left) > max(r.Replication, 1) {
		worst := 0
		for at := range left {
			if slices.Compare(p.burden(left, inSync, at), p.burden(left, inSync, worst)) > 0 {
				worst = at
			}
		}
		if s := p.slot(left[worst]); s != nil {
			s.topic--
			s.Replicas--
		}
		left = slices.Delete(left, worst, worst+1)
	}
	return left
}

// rank is that of a broker's rack in Request.LeaderRacks, or 0 if the broker is not registered.
func (p *placer) rank(id kafkaproto.NodeID) int {
	if s := p.slot(id); s != nil {
		return s.rank
	}
	return 0
}

// burden is why the replica at a place could go, the weightiest reason first: more is worse.
func (p *placer) burden(replicas, inSync []kafkaproto.NodeID, at int) []int64 {
	s := p.slot(replicas[at])
	if s == nil {
		return []int64{math.MaxInt64} // its broker is no more
	}
	rack := 0
	for _, id := range replicas {
		if other := p.slot(id); other != nil && other.rackOf == s.rackOf {
			rack++
		}
	}
	behind, follows := int64(0), int64(0)
	if !slices.Contains(inSync, s.ID) {
		behind = 1
	}
	if at > 0 {
		follows = 1
	}
	return []int64{
		int64(s.tierOf), behind, follows, int64(rack), int64(s.rank), int64(s.topic), int64(s.Replicas), s.Bytes, int64(at),
	}
}
