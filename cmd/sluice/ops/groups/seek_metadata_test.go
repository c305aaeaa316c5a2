package groups

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

func TestMetadataIsCopiedOnlyWithItsOffset(t *testing.T) {
	p := ops.Partition{Topic: "t"}
	for _, c := range []struct {
		group string
		to    int64
		want  string
	}{
		{group: "app", to: 5, want: "stream time"},
		{group: "app", to: 7},
		{group: finished.GroupPrefix + "t", to: 5},
	} {
		plan := SeekPlan{
			Moves: []Move{{Topic: "t", To: c.to}},
			group: groupadmin.Group{Name: c.group}, source: groupadmin.Positions{p: {Offset: 5, Metadata: "stream time"}},
		}
		if got := plan.metadataOf(plan.Moves[0]); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		if warnings := plan.MetadataWarnings(); (len(warnings) == 1) != (c.want == "") {
			t.Errorf("%+v: warnings %q", c, warnings)
		}
	}
}
