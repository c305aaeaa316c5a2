package groups

import (
	"slices"
	"strings"
	"testing"
)

func TestSeekEffect(t *testing.T) {
	for want, m := range map[string]Move{
		"read 0 records again and skip up to 40 records, counted from the log start in 1 partition": {From: -1, To: 50, End: 50, start: 10},
		"read 0 records again and skip 0 records":                                                   {From: 3, To: 10, End: 50, start: 10},
		"read up to 20 records again and skip 0 records":                                            {From: 30, To: 10, End: 50, start: 10},
		"read up to 1 record again and skip 0 records":                                              {From: 99, To: 49, End: 50},
	} {
		if got := (SeekPlan{Moves: []Move{m}}).Effect(); !strings.Contains(got, want) {
			t.Errorf("%+v: got %q, want %q", m, got, want)
		}
	}
}

func TestRepeatedSeekKeepsItsTargetUnlessTheGroupHasMoved(t *testing.T) {
	shown := []Move{{Topic: "t", From: 3, To: 10, End: 10}}
	plan := SeekPlan{Moves: []Move{{Topic: "t", From: 3, To: 12, End: 12}}}
	if !plan.Repeat(shown) || plan.Moves[0].To != 10 {
		t.Errorf("after new records: %+v", plan.Moves)
	}

	for _, moves := range [][]Move{{{Topic: "t", From: 0, To: 10}}, append(slices.Clone(shown), Move{Topic: "t", Partition: 1})} {
		if (SeekPlan{Moves: moves}).Repeat(shown) {
			t.Errorf("%+v passes for the preview", moves)
		}
	}
}
