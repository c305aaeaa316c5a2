package mirror

import (
	"maps"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestLimitsAreReportedUntilPromotion(t *testing.T) {
	for state, want := range map[mirrors.State]map[capacity.Limit]float64{
		mirrors.Active:   {capacity.MirrorACLs: 0.8},
		mirrors.Promoted: nil,
	} {
		facts := meta.MirrorFacts{ACLs: make([]string, 8000), Producers: map[string]int64{"a": 1}}
		got := map[capacity.Limit]float64{}
		reportCapacity(&meta.Mirror{State: state, ACLs: true, Facts: facts}, func(u capacity.Use) { got[u.Limit] = u.Ratio() })
		if !maps.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", state, got, want)
		}
	}
}
