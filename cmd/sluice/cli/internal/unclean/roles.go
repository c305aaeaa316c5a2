package unclean

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// isBroker reports whether a node is registered and may host partitions.
func (s *Survey) isBroker(id kafkaproto.NodeID) bool {
	return s.Brokers[id] != "" && s.Roles[id] != meta.RoleController
}

// someBroker returns the surveyed node if it may host partitions, or else the first node that may.
func (s *Survey) someBroker() kafkaproto.NodeID {
	ids := append([]kafkaproto.NodeID{s.Broker}, slices.Sorted(maps.Keys(s.Brokers))...)
	return ids[max(slices.IndexFunc(ids, s.isBroker), 0)]
}

// withoutObservers removes the replicas of the metadata that cannot vote, because the cluster has dedicated controllers.
func (s *Survey) withoutObservers(a assignment) assignment {
	if slices.Contains(slices.Collect(maps.Values(s.Roles)), meta.RoleController) {
		a.State.Replicas = slices.DeleteFunc(slices.Clone(a.State.Replicas), func(r meta.Replica) bool {
			return s.Roles[r.Node] == meta.RoleBroker
		})
	}
	return a
}
