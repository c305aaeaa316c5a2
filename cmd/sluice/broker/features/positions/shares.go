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
	var shares []group.GroupStats
	for _, g := range groups {
		if g.Type == shareType {
			shares = append(shares, g)
		}
	}

	found := make([][]watched, len(shares))
	task.Parallel(ctx, min(len(shares), shareWorkers), func(worker int) {
		for i := worker; i < len(shares); i += shareWorkers {
			starts, err := task.Await(ctx, func(done func(map[kafkaproto.PartitionID]share.Position, error)) {
				s.env.Shares.StoredPositions(shares[i].Group, done)
			})
			if err != nil { // The further groups could wait as long.
				return
			}
			found[i] = s.watchStarts(shares[i], starts)
		}
	})
	return slices.Concat(found...)
}

// watchStarts leaves out an idle group, and the topics that a running group no longer reads. A queue always counts.
func (s *Service) watchStarts(g group.GroupStats, starts map[kafkaproto.PartitionID]share.Position) (all []watched) {
	img := s.env.Controller.Image()
	for _, p := range slices.SortedFunc(maps.Keys(starts), comparePartitions) {
		t := img.TopicByID(p.Topic)
		if t == nil || starts[p].Start < 0 || !s.isLimited(t) {
			continue
		}

		_, subscribed := slices.BinarySearch(g.Shared, t.Name)
		isUsed := subscribed || slices.Contains(t.Settings(s.env.Config).AckedGroups, g.Group)
		isStopped := g.Members == 0 && !g.Idle
		if isUsed || isStopped {
			all = append(all, watched{position: position{group: g.Group, id: p}, topic: t.Name, offset: starts[p].Start, mayBeAbandoned: !isUsed})
		}
	}
	return all
}

// withoutAbandoned drops the positions of stopped share groups that retention has overtaken, until they are after the log start
// again. A start offset follows the log start, so a new coordinator warns until the next loss.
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
