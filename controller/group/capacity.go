package group

import (
	"context"
	"math"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Capacity reports the largest group of each shard and type whose size is limited. It waits for each shard's turn.
func (s *Service) Capacity(ctx context.Context, sink capacity.Sink) {
	for _, n := range s.rt.Shards() {
		uses, err := task.Await(ctx, func(done func([]capacity.Use, error)) {
			var uses []capacity.Use
			s.rt.Inspect(n, func(m coord.Machine[input, any]) { uses = m.(*Machine).largestGroups() }, func(bool) { done(uses, nil) })
		})
		if err != nil {
			return
		}

		for _, use := range uses {
			sink(use)
		}
	}
}

// largestGroups visits no group of a type without a limit, which is the default of all but share groups.
func (m *Machine) largestGroups() (uses []capacity.Use) {
	for _, p := range m.all {
		var largest capacity.Use
		for id := range p.GroupIDs() {
			if largest.Max == 0 {
				largest = m.sizeLimit(p.groupType, id)
			}
			if largest.Max == math.MaxInt32 {
				break
			}

			members := int64(p.Group(id).Summary().Members)
			if members > largest.Used || (members == largest.Used && id < largest.Group) {
				largest.Used = members
				largest.Group = id
			}
		}
		if largest.Used > 0 {
			uses = append(uses, largest)
		}
	}
	return uses
}

// sizeLimit is the same for all groups of a type, although their settings carry it.
func (m *Machine) sizeLimit(t shard.Type, id string) capacity.Use {
	use := capacity.Use{Limit: capacity.GroupMembers, Detail: "group." + string(t) + ".max.size"}
	switch settings := m.cluster.group(id); t {
	case shard.Consumer:
		use.Max = int64(settings.Consumer.MaxSize)
	case shard.Share:
		use.Max = int64(settings.Share.MaxSize)
	case shard.Streams:
		use.Max = int64(settings.Streams.MaxSize)
	default:
		use.Detail = "group.max.size"
		use.Max = int64(m.cfg.MaxSize)
	}
	return use
}
