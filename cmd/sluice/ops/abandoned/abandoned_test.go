package abandoned

import (
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

func TestGroupWithARecentTopicStays(t *testing.T) {
	week := MinUnused.Milliseconds()
	got := unusedPart(calls.AbandonedGroup{Group: "g", Whole: true, UnusedMs: map[string]int64{"old": 3 * week, "recent": week}}, 2*MinUnused)
	if want := (Offsets{Group: "g", Topics: []string{"old"}, UnusedMs: 3 * week}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestGroupThatHasReturnedLeavesThePlan(t *testing.T) {
	one, two := []string{"t"}, []string{"t", "u"}
	plan := []Offsets{{Group: "a", Topics: one}, {Group: "b", Whole: true, Topics: one}, {Group: "c", Topics: two}, {Group: "d", Topics: one}}
	current := []Offsets{{Group: "b", Topics: one}, {Group: "c", Topics: one}, {Group: "d", Topics: one, UnusedMs: 1}, {Group: "e", Topics: one}}
	if got := Unchanged(plan, current); !reflect.DeepEqual(got, plan[3:]) {
		t.Errorf("the plan is %+v", got)
	}
}
