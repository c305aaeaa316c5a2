package admin

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

// maxStallGap is the number of slots after which a sample says nothing about the next: the lag may have been zero in between.
const maxStallGap = 3

// stallSampler follows how long the committed offsets that have lag stay the same. One goroutine samples, and any may read.
type stallSampler struct{ last atomic.Pointer[stallSample] }

type stallSample struct {
	slot  activity.Slot
	since map[laggingOffset]activity.Slot
}

type laggingOffset struct {
	group, topic string
	partition    int32
	offset       int64
}

func (s *stallSampler) sample(slot activity.Slot, all []laggingOffset) {
	var before map[laggingOffset]activity.Slot
	if last := s.last.Load(); last != nil && last.slot < slot && slot-last.slot <= maxStallGap {
		before = last.since
	}
	since := make(map[laggingOffset]activity.Slot, len(all))
	for _, o := range all {
		since[o] = slot
		if first, ok := before[o]; ok {
			since[o] = first
		}
	}
	s.last.Store(&stallSample{slot, since})
}

// of returns the offsets of a group that have had lag in two samples or more.
func (s *stallSampler) of(group string) (all []activity.Stall) {
	last := s.last.Load()
	if last == nil {
		return nil
	}
	for o, first := range last.since {
		if o.group == group && first < last.slot && len(all) < activity.MaxRows {
			all = append(all, activity.Stall{Group: group, Topic: o.topic, Partition: o.partition, Offset: o.offset, Slots: int(last.slot - first)})
		}
	}
	return all
}
