package admin

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestStallSampler(t *testing.T) {
	var s stallSampler
	hung := laggingOffset{"g", "t", 1, 7}
	for slot := range activity.Slot(9) {
		s.sample(slot, []laggingOffset{{"g", "t", 0, int64(slot)}, hung, {"other", "t", 0, 3}})
	}
	if got, want := s.of("g"), []activity.Stall{{Group: "g", Topic: "t", Partition: 1, Offset: 7, Slots: 8}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	s.sample(9, nil)
	s.sample(10, []laggingOffset{hung})
	if got := s.of("g"); got != nil {
		t.Errorf("after a sample without lag: %+v", got)
	}
	s.sample(100, []laggingOffset{hung})
	if got := s.of("g"); got != nil {
		t.Errorf("after a pause in sampling: %+v", got)
	}
}
