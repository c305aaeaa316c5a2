package groups

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/share"
)

func describeStuck(all []calls.Stuck) []Problem {
	var problems []health.Problem
	for _, s := range all {
		problems = append(problems, s.Problem())
	}
	return stuckProblems(problems)
}

func TestStuckPartitionsAreGroupedByCause(t *testing.T) {
	got := describeStuck([]calls.Stuck{
		{Group: "b", Topic: "t", Partition: 2, Cause: share.Saturated},
		{Group: "b", Topic: "t", Partition: 1, Cause: share.Unreadable, Detail: "seek to 7"},
		{Group: "a", Topic: "t", Partition: 0, Cause: share.Saturated},
		{Group: "b", Topic: "t", Partition: 0, Cause: share.Saturated},
	})
	want := []string{`"a" is saturated`, "later records: t/0, t/2", `"b" receives no later records (seek to 7): t/1`}
	if len(got) != len(want) {
		t.Fatalf("got %+v", got)
	}
	for i, p := range got {
		if !strings.Contains(p.Text, want[i]) {
			t.Errorf("got %q, want %q", p.Text, want[i])
		}
	}
}

func TestDeadLettersOnAFullDiskNeedSpace(t *testing.T) {
	got := describeStuck([]calls.Stuck{{Group: "g", Topic: "t", Cause: share.DeadLettersFail, Detail: "the disk of broker 1 is nearly full"}})
	if len(got) != 1 || !strings.Contains(got[0].Remedy, "enlarge the disk") {
		t.Errorf("got %+v", got)
	}
}
