package unclean

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// The files end with a batch from 11 to 14 of term 1, and in the journal term 2 begins at 13.
func TestPlanKeepsNoPartOfAReplacedBatch(t *testing.T) {
	for logStart, want := range map[kafkaproto.Offset]salvage.Range{
		0:  {Start: 0, End: 11},
		5:  {Start: 5, End: 11},
		11: {Start: 20, End: 20},
		12: {Start: 20, End: 20},
		13: {Start: 20, End: 20},
	} {
		files := salvage.Range{End: 14}
		s := surveyOf(1, salvage.Copy{
			Directory: "t-0", Problem: "newer records are missing", Term: 2, KnownStart: logStart, KnownEnd: 20,
			Runs: []salvage.Range{files}, Terms: []salvage.TermRange{{Range: files, Term: 1}},
			JournalTerms: []salvage.TermRange{{Range: salvage.Range{Start: 13, End: 13}, Term: 2}},
		})
		p, err := NewPlan([]*Survey{s}, Facts{
			Lost: []kafkaproto.NodeID{2, 3}, replacedFrom: map[kafkaproto.PartitionID]kafkaproto.Offset{testID: 11},
		})
		if err != nil || len(p.Steps) != 1 {
			t.Fatalf("plan %+v: %v", p, err)
		}
		if got := (salvage.Range{Start: p.Steps[0].Start, End: p.Steps[0].End}); got != want {
			t.Errorf("with the log start %d, the plan keeps %v, want %v", logStart, got, want)
		}
	}
}
