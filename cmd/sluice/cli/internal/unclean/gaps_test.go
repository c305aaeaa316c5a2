package unclean

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// TestGapsBetweenSegments has a copy of the offsets 0 to 39 without 10 to 19 on broker 1, and one of 0 to 24 on broker 2.
func TestGapsBetweenSegments(t *testing.T) {
	gaps := []salvage.Range{{Start: 10, End: 20}}
	copyTo := func(end kafkaproto.Offset) salvage.Copy {
		run := salvage.Range{End: end}
		return salvage.Copy{
			Directory: "t-0", Problem: "corrupt", End: end, KnownEnd: end, Term: 1, LastTerm: 1,
			Runs: []salvage.Range{run}, Terms: []salvage.TermRange{{Range: run, Term: 1}},
		}
	}

	const joined, joinedAndKept = "broker 1 has {0 40}, lost [], aside []", "broker 1 has {0 40}, lost [], aside [2]"
	for name, c := range map[string]struct {
		compacted bool
		change    func(first, second *salvage.Copy)
		want      string
	}{
		"a lost segment":         {false, func(_, _ *salvage.Copy) {}, "broker 2 has {0 25}, lost [{25 40}], aside [1]"},
		"a compacted topic":      {true, func(_, _ *salvage.Copy) {}, joinedAndKept},
		"one that was compacted": {false, func(first, _ *salvage.Copy) { first.Sparse = true }, joinedAndKept},
		"the same gap in both":   {true, func(_, second *salvage.Copy) { second.Gaps = gaps }, joined},
		"an intact copy":         {false, func(first, _ *salvage.Copy) { first.Problem = "" }, joined},
	} {
		first, second := copyTo(40), copyTo(25)
		first.Gaps = gaps
		c.change(&first, &second)

		surveys := []*Survey{surveyOf(1, first), surveyOf(2, second)}
		for _, s := range surveys {
			s.Assignments[0].Uncompacted = !c.compacted
		}
		p, err := NewPlan(surveys, Facts{Lost: []kafkaproto.NodeID{3}})
		if err != nil {
			t.Fatal(err)
		}

		step := p.Steps[0]
		var aside []kafkaproto.NodeID
		for _, kept := range step.SetAside {
			aside = append(aside, kept.Broker)
		}
		got := fmt.Sprintf("broker %d has %v, lost %v, aside %v", step.Broker, salvage.Range{Start: step.Start, End: step.End}, step.Lost, aside)
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
