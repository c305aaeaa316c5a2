package window

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/coord"
)

// TestStaleAcknowledgementsChangeNothing lets members acknowledge any of their deliveries, also after the lock was lost. The
// quiet window gets only the acknowledgements that the other one has accepted.
func TestStaleAcknowledgementsChangeNothing(t *testing.T) {
	type delivery struct {
		member string
		Range
	}
	rapid.Check(t, func(t *rapid.T) {
		policy := Policy{DeliveryLimit: 5, MaxLocks: 20, LockDuration: 100, Backoff: 10, MaxBackoff: 40}
		quiet, disturbed := &Window{Policy: policy}, &Window{Policy: policy}
		var now coord.Now
		var deliveries []delivery
		same := func(outcome func(*Window) string) {
			if got, want := outcome(disturbed), outcome(quiet); got != want {
				t.Fatalf("got %s; without stale acknowledgements %s", got, want)
			}
		}
		quiet.Admit(Range{0, 99}, 0)
		disturbed.Admit(Range{0, 99}, 0)

		t.Repeat(map[string]func(*rapid.T){
			"fetch": func(t *rapid.T) {
				member, n := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "member"), rapid.IntRange(1, 8).Draw(t, "records")
				for _, r := range quiet.Offer(now.Wall, 0, n).Ranges {
					deliveries = append(deliveries, delivery{member: member, Range: r})
				}
				same(func(w *Window) string {
					_, acquired := w.Acquire(now, member, w.Offer(now.Wall, 0, n).Ranges)
					return fmt.Sprint(acquired)
				})
			},
			"acknowledge": func(t *rapid.T) {
				if len(deliveries) == 0 {
					return
				}
				d := rapid.SampledFrom(deliveries).Draw(t, "delivery")
				acks := []Ack{{Range: d.Range, Types: []int8{rapid.Int8Range(Accept, Renew).Draw(t, "type")}}}
				if disturbed.Acknowledge(now, d.member, acks) != nil {
					return
				}
				if err := quiet.Acknowledge(now, d.member, acks); err != nil {
					t.Fatalf("without stale acknowledgements: %v", err)
				}
			},
			"wait": func(t *rapid.T) {
				now.Steady += rapid.Int64Range(0, 2*policy.LockDuration).Draw(t, "ms")
				now.Wall = now.Steady
				quiet.Expire(now)
				disturbed.Expire(now)
			},
			"": func(*rapid.T) {
				same(func(w *Window) string {
					return fmt.Sprint(w.Locks(100), w.NextExpiry(), w.NextDue(), w.Stats(), w.Changed())
				})
			},
		})
	})
}
