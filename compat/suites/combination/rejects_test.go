//go:build synctests

package combination

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestDeadLettersDoNotDelayADistantWorker requires that a rejected job costs its worker one checkpoint, which takes two
// round trips. A second checkpoint for the dead letters would double that.
func TestDeadLettersDoNotDelayADistantWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs, roundTrip = 30, 150 * time.Millisecond
		s := site.Start(t, 3, slices.Concat(quickSettings, pairSettings)...)
		s.Sluice("queue create jobs -p 1 -r 3")
		s.Sluice("produce jobs", slices.Repeat([]string{"job"}, jobs)...)
		s.Healthy()
		for _, leader := range []string{"__share_group_state/0 1", "jobs/0 2", "dlq.jobs/0 3"} {
			s.Await("", "partition leader "+leader)
		}
		bubble.SetDistances(bubble.Distances{Brokers: roundTrip})

		var mu sync.Mutex
		var started []time.Time
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			started = append(started, time.Now())
			if len(started)%8 != 0 { // A longer run of failures would stop the dead letters.
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
		}))
		service.Start()
		s.Expect(1, "became dead letters", "queue work jobs --until-empty --post "+service.URL)

		mu.Lock()
		defer mu.Unlock()
		trips := started[len(started)-1].Sub(started[0]).Seconds() / roundTrip.Seconds() / (jobs - 1)
		t.Logf("%.2f round trips for each job", trips)
		if len(started) != jobs || trips > 2.5 {
			t.Errorf("%d deliveries took %.2f round trips each, want %d with at most 2.5", len(started), trips, jobs)
		}
	})
}
