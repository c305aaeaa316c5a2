package jobs

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	firstBackoff = time.Second
	maxBackoff   = 5 * time.Minute

	// A job keeps failing once lastingAttempts in a row have failed, over at least lastingSpan.
	lastingAttempts = 3
	lastingSpan     = 15 * time.Second

	// A job is abandoned if no attempt follows within twice its last pause and this time, as after a leader change.
	abandonedAfter = time.Minute
	forgottenAfter = 24 * time.Hour
)

// Compaction is the name of the cleaner's job, which has a metric of its own.
const Compaction = "compaction"

// Job identifies work whose attempts succeed or fail together.
type Job struct {
	Name      string                    // a constant in snake case, which labels a metric
	Partition kafkaproto.TopicPartition // zero if the job serves no single partition
	Item      string                    // distinguishes jobs of one name and partition; it is never shown
}

// Failure is a job whose last attempt has failed.
type Failure struct {
	Job
	Err     error
	Lasting bool // it keeps failing
	GivenUp bool // only a restart repeats it
}

// streak is the failed attempts of a job since its last success. Its times are monotonic.
type streak struct {
	err         error
	attempts    int
	first, last time.Duration
	pause       time.Duration // before the last attempt
	backoff     time.Duration
	givenUp     bool
}

// Tracker holds the failing jobs of one broker. It is safe for concurrent use. A nil Tracker ignores reports.
type Tracker struct {
	clock clock.Clock
	some  atomic.Bool // false only if there is no streak, so that a success rarely locks

	mu      sync.Mutex
	streaks map[Job]streak
}

// NewTracker returns a tracker without failures.
func NewTracker(c clock.Clock) *Tracker {
	return &Tracker{clock: c, streaks: make(map[Job]streak)}
}

// Report records the result of an attempt. After an error it returns the backoff, which doubles with each failure.
// A job that is no longer needed reports nil.
func (t *Tracker) Report(job Job, err error) (backoff time.Duration) {
	switch {
	case err == nil && (t == nil || !t.some.Load()):
		return 0
	case t == nil:
		return firstBackoff
	}

	now := t.clock.Steady()
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.streaks, job)
		t.some.Store(len(t.streaks) > 0)
		return 0
	}

	s, known := t.streaks[job]
	if !known {
		s = streak{first: now, last: now}
	}
	s.err = err
	s.attempts++
	s.pause = now - s.last
	s.last = now
	s.backoff = min(max(2*s.backoff, firstBackoff), maxBackoff)
	t.streaks[job] = s
	t.some.Store(true)
	return s.backoff
}

// GiveUp records the failure of a job that only a restart can safely repeat. It lasts from now on.
func (t *Tracker) GiveUp(job Job, err error) {
	if t == nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.streaks[job] = streak{err: err, givenUp: true}
	t.some.Store(true)
}

// Forget drops the jobs of a partition that this broker no longer has.
func (t *Tracker) Forget(tp kafkaproto.TopicPartition) {
	if t == nil || !t.some.Load() {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.streaks, func(job Job, _ streak) bool { return job.Partition == tp })
}

// Failures returns the jobs whose last attempt has failed and that are not abandoned, in no order.
func (t *Tracker) Failures() (all []Failure) {
	if t == nil {
		return nil
	}

	now := t.clock.Steady()
	t.mu.Lock()
	defer t.mu.Unlock()
	for job, s := range t.streaks {
		switch idle := now - s.last; {
		case s.givenUp:
			all = append(all, Failure{Job: job, Err: s.err, Lasting: true, GivenUp: true})
		case idle > forgottenAfter:
			delete(t.streaks, job)
		case idle <= 2*s.pause+abandonedAfter:
			lasting := s.attempts >= lastingAttempts && s.last-s.first >= lastingSpan
			all = append(all, Failure{Job: job, Err: s.err, Lasting: lasting})
		}
	}
	return all
}
