package activity

import (
	"slices"
	"testing"
)

func TestSumsOmitSlotsThatLackABroker(t *testing.T) {
	const u = Unknown
	both, one := []int32{1, 2}, []int32{1}
	for name, c := range map[string]struct {
		active       [][]int32 // at the end of each slot
		second, want []float32 // the first broker always has 1
		lost         []int32
	}{
		"steady":     {active: [][]int32{both, both, both, both}, second: []float32{2, 2, 2, 2}, want: []float32{3, 3, 3, 3}},
		"dead":       {active: [][]int32{both, one, one, one}, want: []float32{u, u, 1, 1}, lost: []int32{2}},
		"restarted":  {active: [][]int32{both, one, both, both}, second: []float32{u, u, u, 2}, want: []float32{u, u, 1, 3}, lost: []int32{2}},
		"added":      {active: [][]int32{one, one, both, both}, second: []float32{u, u, u, 2}, want: []float32{1, 1, 1, 3}},
		"late":       {active: [][]int32{both, both, both, both}, second: []float32{u, 2, u, 2}, want: []float32{u, 3, u, 3}},
		"silent":     {active: [][]int32{both, both, both, both}, want: []float32{u, u, u, u}, lost: []int32{2}},
		"new roster": {active: [][]int32{nil, nil, both, both}, second: []float32{2, 2, 2, 2}, want: []float32{u, u, 3, 3}},
	} {
		var roster Roster
		for slot, active := range c.active {
			if active != nil {
				roster.Record(Slot(slot), active)
			}
		}

		first := Report{Series: []Series{{Key: Key{Metric: BytesIn}, Values: []float32{1, 1, 1, 1}}}}
		second := Report{Series: []Series{{Key: Key{Metric: BytesIn}, Values: c.second}}}
		all := Report{Coverage: roster.Cover(Query{Until: 3, Slots: 4}, map[int32]Report{1: first, 2: second})}
		all.Add(first)
		all.Add(second)
		if got := all.Rate(BytesIn, ""); !slices.Equal(got, c.want) || !slices.Equal(all.Coverage.Lost, c.lost) {
			t.Errorf("%s: got %v and lost %v, want %v and %v", name, got, all.Coverage.Lost, c.want, c.lost)
		}
	}
}
