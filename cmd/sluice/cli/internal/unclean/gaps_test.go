package unclean

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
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

	const joined, joinedAndKept = "broker 1 has {0 40}, lost [], aside []", "broker 1 has {0 40}, lost [], aside [2:[{10 20}]]"
	for name, c := range map[string]struct {
		compacted bool
		change    func(first, second *salvage.Copy)
		want      string
	}{
		"a lost segment":         {false, func(_, _ *salvage.Copy) {}, "broker 2 has {0 25}, lost [{25 40}], aside [1:[{25 40}]]"},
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
		var aside []string
		for _, kept := range step.SetAside {
			aside = append(aside, fmt.Sprint(kept.Broker, ":", kept.Offsets))
		}
		got := fmt.Sprintf("broker %d has %v, lost %v, aside %v", step.Broker, salvage.Range{Start: step.Start, End: step.End}, step.Lost, aside)
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// TestRerunKeepsACopyThatFillsAGap loses the power while broker 2 continues from a log with a gap. Broker 1 has a shorter one.
func TestRerunKeepsACopyThatFillsAGap(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0)), isCompacted: true}
	disk := w.disk(nil)
	var shorter files
	w.withLog(disk, func(l *store.Log) {
		for i := range 20 {
			if w.append(l); i == 11 {
				shorter = w.read(disk, "")
			}
		}
	})

	gapped := w.read(disk, "")
	segments := slices.DeleteFunc(slices.Sorted(maps.Keys(gapped)), func(name string) bool { return !strings.HasSuffix(name, ".log") })
	lost := batch.Batch(gapped[segments[1]])
	for _, prefix := range []string{"journal/", strings.TrimSuffix(segments[1], "log"), strings.TrimSuffix(segments[0], "log") + "raftindex"} {
		gapped.remove(prefix)
	}

	for operations := 0; operations < 700; operations += 7 {
		w.disks = map[kafkaproto.NodeID]*vfs.PowerFS{1: w.disk(shorter), 2: w.disk(gapped)}
		s := w.recover(operations)
		isAside := func(dir string) bool { return strings.HasSuffix(dir, lostSuffix) }
		if s.Broker != 2 || !holds(w.read(w.disks[1], ""), ".log", lost, isAside) {
			t.Fatalf("after a power loss at operation %d, broker %d continues, and the records of the gap are not kept", operations, s.Broker)
		}
	}
}

// TestRewindKeepsOnlyTheSameHistoryForAGap returns to a copy of term 1 with a gap, which term 2 has replaced from offset 5.
func TestRewindKeepsOnlyTheSameHistoryForAGap(t *testing.T) {
	old := func(end kafkaproto.Offset) *candidate {
		run := salvage.Range{End: end}
		return &candidate{Copy: salvage.Copy{Runs: []salvage.Range{run}, Terms: []salvage.TermRange{{Range: run, Term: 1}}}}
	}
	chosen, same, newer := old(40), old(25), old(25)
	chosen.Gaps = []salvage.Range{{Start: 10, End: 20}}
	newer.Terms = []salvage.TermRange{{Range: salvage.Range{End: 5}, Term: 1}, {Range: salvage.Range{Start: 5, End: 25}, Term: 2}}
	rank([]*candidate{chosen, same, newer})

	kept := salvage.Range{End: 40}
	if got := same.withinGaps(chosen, kept); !slices.Equal(got, chosen.Gaps) {
		t.Errorf("a copy of the same history fills %v, want %v", got, chosen.Gaps)
	}
	if got := newer.withinGaps(chosen, kept); len(got) > 0 {
		t.Errorf("a copy of another history fills %v", got)
	}
}
