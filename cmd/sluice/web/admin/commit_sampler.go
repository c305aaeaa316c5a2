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
	slot   activity.Slot
	sums   map[activity.Key]commitSum
	groups map[string]bool
	// starts has the log start offsets of the partitions without a commit.
	starts map[uncommitted]int64
}

// commitSum covers a group's positions in one topic.
type commitSum struct {
	offsets, partitions, lastMs int64
	// trimmed is the part of offsets by which partitions without a commit have advanced since the previous sample.
	trimmed int64
}

type uncommitted struct {
	key       activity.Key
	partition int32
}

// sample adds the rate at which each group has advanced since the previous slot. A group that has not advanced gets no series.
// The offset of a partition without a commit must be its log start offset.
func (s *commitSampler) sample(slot activity.Slot, all []group.GroupStats, samples map[activity.Key]float32) {
	before := s.last.Load()
	if before == nil || before.slot != slot-1 {
		before = &commitSample{}
	}

	now := &commitSample{slot: slot, sums: map[activity.Key]commitSum{}, groups: map[string]bool{}, starts: map[uncommitted]int64{}}
	for _, g := range all {
		for _, o := range g.Offsets {
			now.add(g.Group, o, before)
		}
	}
	s.last.Store(now)

	for key, sum := range now.sums {
		was := before.sums[key]
		switch advance := sum.offsets - sum.trimmed - was.offsets; {
		case !before.groups[key.Group]:
		case advance < 0 || sum.partitions != was.partitions:
			samples[key] = activity.Jump
		case advance > 0:
			samples[key] = float32(advance) / float32(activity.Interval.Seconds())
		}
	}
}

func (s *commitSample) add(name string, o group.OffsetStats, before *commitSample) {
	key := activity.Key{Metric: activity.Consumed, Topic: o.Topic, Group: name}
	sum := s.sums[key]
	offset := int64(o.Offset)

	if o.Committed == never {
		at := uncommitted{key, o.Partition}
		if start, seen := before.starts[at]; seen {
			sum.trimmed += offset - start
		}
		s.starts[at] = offset
	}

	sum.offsets += offset
	sum.partitions++
	sum.lastMs = max(sum.lastMs, o.Committed)
	s.sums[key] = sum
	s.groups[name] = true
}

// commits returns the time of a group's last commit in each topic.
func (s *commitSampler) commits(name string) (all []activity.Commit) {
	if last := s.last.Load(); last != nil {
		for key, sum := range last.sums {
			if key.Group == name && sum.lastMs > 0 && len(all) < activity.MaxRows {
				all = append(all, activity.Commit{Group: name, Topic: key.Topic, AtMs: sum.lastMs})
			}
		}
	}
	return all
}
