package admin

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/group"
)

// commitSampler follows the committed offsets of the groups that this broker coordinates. One goroutine samples, and
// any may read.
type commitSampler struct{ last atomic.Pointer[commitSample] }

type commitSample struct {
	slot activity.Slot
	sums map[activity.Key]commitSum
}

// commitSum covers a group's offsets in one topic.
type commitSum struct {
	offsets, partitions, lastMs int64
}

// sample adds the rate at which each group has advanced since the previous slot. A group that has not advanced gets no series.
func (s *commitSampler) sample(slot activity.Slot, all []group.GroupStats, samples map[activity.Key]float32) {
	sums := map[activity.Key]commitSum{}
	for _, g := range all {
		for _, o := range g.Offsets {
			key := activity.Key{Metric: activity.Consumed, Topic: o.Topic, Group: g.Group}
			sum := sums[key]
			sums[key] = commitSum{sum.offsets + int64(o.Offset), sum.partitions + 1, max(sum.lastMs, o.Committed)}
		}
	}
	before := s.last.Swap(&commitSample{slot, sums})
	if before == nil || before.slot != slot-1 {
		return
	}
	for key, now := range sums {
		if was := before.sums[key]; was.partitions == now.partitions && now.offsets > was.offsets {
			samples[key] = float32(now.offsets-was.offsets) / float32(activity.Interval.Seconds())
		}
	}
}

// commits returns the time of a group's last commit in each topic.
func (s *commitSampler) commits(name string) (all []activity.Commit) {
	if last := s.last.Load(); last != nil {
		for key, sum := range last.sums {
			if key.Group == name && len(all) < activity.MaxRows {
				all = append(all, activity.Commit{Group: name, Topic: key.Topic, AtMs: sum.lastMs})
			}
		}
	}
	return all
}
