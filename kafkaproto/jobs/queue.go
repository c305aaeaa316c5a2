package jobs

import (
	"math"
	"slices"
	"sync"
	"time"
)

// Queue repeats failed jobs on the goroutine of its owner, until they succeed. It is safe for concurrent use.
type Queue struct {
	tracker *Tracker

	mu      sync.Mutex
	waiting []*retry // in a fixed order, so that a simulation repeats
	byJob   map[Job]*retry
}

type retry struct {
	job     Job
	attempt func() error
	at      time.Duration // monotonic
}

// NewQueue returns an empty queue that reports to a tracker, which must not be nil.
func NewQueue(t *Tracker) *Queue {
	return &Queue{tracker: t, byJob: make(map[Job]*retry)}
}

// Run makes an attempt now, and queues another if it fails. An attempt must be safe to repeat after a success.
func (q *Queue) Run(job Job, attempt func() error) { q.Report(job, attempt(), attempt) }

// Report is Run for a caller that has made the first attempt itself, with the result err.
func (q *Queue) Report(job Job, err error, attempt func() error) {
	backoff := q.tracker.Report(job, err)
	if err == nil {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.byJob[job]
	if r == nil {
		r = &retry{job: job}
		q.byJob[job] = r
		q.waiting = append(q.waiting, r)
	}
	r.attempt = attempt
	r.at = q.tracker.clock.Steady() + backoff
}

// Retry runs the jobs whose backoff has passed. It returns the time until the next is due, or the longest duration.
func (q *Queue) Retry() time.Duration {
	for _, r := range q.takeDue() {
		q.Run(r.job, r.attempt)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	next := time.Duration(math.MaxInt64)
	for _, r := range q.waiting {
		next = min(next, r.at-q.tracker.clock.Steady())
	}
	return max(next, 0)
}

func (q *Queue) takeDue() (due []*retry) {
	now := q.tracker.clock.Steady()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(r *retry) bool {
		if r.at > now {
			return false
		}
		due = append(due, r)
		delete(q.byJob, r.job)
		return true
	})
	return due
}
