package window

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
)

// TestFailingRecordsAreHalved releases every delivery of 100 records. The sizes for a request of 500 are Kafka's.
func TestFailingRecordsAreHalved(t *testing.T) {
	alone := func(n int) []int { return slices.Repeat([]int{1}, n) }
	for asked, want := range map[int][]int{
		500: slices.Concat([]int{100, 100, 100, 50}, alone(50), []int{50}, alone(50)),
		40:  slices.Concat([]int{40, 40, 40, 20}, alone(20), []int{20}, alone(20), []int{40}),
	} {
		w := &Window{Policy: Policy{DeliveryLimit: 5, MaxLocks: 1000, LockDuration: 1000}}
		w.Admit(Range{0, 99}, 0)

		var got []int
		for range want {
			offer := w.Offer(0, 0, asked)
			got = append(got, offer.Count)
			w.Acquire(coord.Now{}, "m", offer.Ranges)
			w.ReleaseMember("m")
		}
		if !slices.Equal(got, want) {
			t.Errorf("requests for %d records got %v, want %v", asked, got, want)
		}
	}
}
