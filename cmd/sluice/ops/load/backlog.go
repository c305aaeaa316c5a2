package load

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// cohort is a run of records that a producer sends without a pause. They share the send time of the first.
type cohort struct {
	sent           time.Time
	unacknowledged atomic.Int64
}

// backlog holds one producer's unacknowledged records. It takes its lock once for a cohort, and not for each record.
type backlog struct {
	mu      sync.Mutex
	cohorts []*cohort // oldest first
}

// begin starts a cohort. The earlier ones get no more records.
func (b *backlog) begin(now time.Time) *cohort {
	b.mu.Lock()
	defer b.mu.Unlock()

	if len(b.cohorts) == cap(b.cohorts) {
		b.cohorts = slices.DeleteFunc(b.cohorts, func(c *cohort) bool { return c.unacknowledged.Load() == 0 })
		b.cohorts = slices.Grow(b.cohorts, len(b.cohorts)) // A pass that frees little must not be repeated at once.
	}

	c := &cohort{sent: now}
	b.cohorts = append(b.cohorts, c)
	return c
}

// addTo adds the unacknowledged records to a result.
func (b *backlog) addTo(r *Result, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, c := range b.cohorts {
		r.addOutstanding(c.unacknowledged.Load(), now.Sub(c.sent))
	}
}
