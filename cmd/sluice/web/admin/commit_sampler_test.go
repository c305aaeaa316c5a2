package admin

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestCommitSamplerTellsProgressFromJumps(t *testing.T) {
	at := func(partition int32, offset kafkaproto.Offset, committed int64) group.OffsetStats {
		return group.OffsetStats{Topic: "t", Partition: partition, Offset: offset, Committed: committed}
	}

	var s commitSampler
	for slot, c := range []struct {
		event   string
		offsets []group.OffsetStats
		want    float32
	}{
		{"a new group", []group.OffsetStats{at(0, 100, 1), at(1, 0, never)}, activity.Unknown},
		{"retention without a commit", []group.OffsetStats{at(0, 100, 1), at(1, 40, never)}, activity.Unknown},
		{"a first commit", []group.OffsetStats{at(0, 105, 1), at(1, 50, 1)}, 3},
		{"a reset", []group.OffsetStats{at(0, 5, 1), at(1, 50, 1)}, activity.Jump},
		{"a new partition", []group.OffsetStats{at(0, 5, 1), at(1, 50, 1), at(2, 9, never)}, activity.Jump},
	} {
		samples := map[activity.Key]float32{}
		s.sample(activity.Slot(slot), []group.GroupStats{{Group: "g", Offsets: c.offsets}}, samples)

		got, sampled := samples[activity.Key{Metric: activity.Consumed, Topic: "t", Group: "g"}]
		if !sampled {
			got = activity.Unknown
		}
		if got != c.want {
			t.Errorf("%s: got %v, want %v", c.event, got, c.want)
		}
	}
}
