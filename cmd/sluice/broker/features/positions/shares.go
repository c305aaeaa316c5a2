package positions

import (
	"context"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	shareType = "share"
	// shareWorkers is how many share groups a round reads at once.
	shareWorkers = 16
)

// watchShares returns the first unfinished offsets of share groups. It leaves out a group whose state cannot be read now.
func (s *Service) watchShares(ctx context.Context, groups []group.GroupStats) []watched {
	var ids []string
	for _, g := range groups {
		if g.Type == shareType {
			ids = append(ids, g.Group)
		}
	}

	found := make([][]watched, len(ids))
	task.Parallel(ctx, min(len(ids), shareWorkers), func(worker int) {
		for i := worker; i < len(ids); i += shareWorkers {
			starts, err := task.Await(ctx, func(done func(map[kafkaproto.PartitionID]share.Position, error)) {
				s.env.Shares.StoredPositions(ids[i], done)
			})
			if err != nil { // The further groups could wait as long.
				return
			}
			found[i] = s.watchStarts(ids[i], starts)
		}
	})
	return slices.Concat(found...)
}

func (s *Service) watchStarts(id string, starts map[kafkaproto.PartitionID]share.Position) (all []watched) {
	img := s.env.Controller.Image()
	for _, p := range slices.SortedFunc(maps.Keys(starts), comparePartitions) {
		if t := img.TopicByID(p.Topic); t != nil && starts[p].Start >= 0 && s.isLimited(t) {
			isQueue := slices.Contains(t.Settings(s.env.Config).AckedGroups, id)
			all = append(all, watched{position: position{group: id, id: p}, topic: t.Name, offset: starts[p].Start, mayBeAbandoned: !isQueue})
		}
	}
	return all
}

// withoutAbandoned drops the share positions that retention has overtaken, until they are after the log start again. A share
// group has no time of its last use, and its start offset follows the log start. A new coordinator warns until the next loss.
func (s *Service) withoutAbandoned(all []watched, bounds group.Bounds) (used []watched) {
	next := make(map[position]kafkaproto.Offset)
	for _, w := range all {
		log, known := bounds[w.id]
		reached, seen := s.reached[w.position]
		if !seen || (known && w.offset > log.Start) {
			reached = w.offset
		}

		if w.mayBeAbandoned && len(next) < maxPaces {
			next[w.position] = reached
		}
		if !w.mayBeAbandoned || reached >= log.Start {
			used = append(used, w)
		}
	}
	s.reached = next
	return used
}

func comparePartitions(a, b kafkaproto.PartitionID) int {
	if a.Topic != b.Topic {
		return slices.Compare(a.Topic[:], b.Topic[:])
	}
	return int(a.Partition - b.Partition)
}
