package share

import (
	"errors"
)

// stuckAfterMs keeps a leader election of the dead-letter partition from counting as a fault.
const stuckAfterMs = 3000

// loadWithinMs is longer than a failover of the share coordinator.
const loadWithinMs = 10_000

// Cause is a reason why a share partition makes no progress.
type Cause string

// The causes of a stuck share partition.
const (
	DeadLettersFail Cause = "dead_letters_stuck"
	Saturated       Cause = "queue_saturated"
	Unreadable      Cause = "queue_unreadable"
	Stalled         Cause = "queue_stalled"
	LocksExpire     Cause = "locks_expiring"
	FailedKept      Cause = "failed_jobs_kept"
	MalformedDelay  Cause = "delay_malformed"
)

// Stuck describes a share partition that cannot finish its records, or cannot deliver later ones.
type Stuck struct {
	Group, Topic string
	Partition    int32
	Cause        Cause
	// Detail can name the dead-letter topic and its settings, but no principal.
	Detail          string
	DeadLetterTopic string
	// Halted means that the partition has no other work than records that wait for the operator.
	Halted bool
}

// letterFailure is the outcome of the latest attempts to write dead letters.
type letterFailure struct {
	err   error
	since int64 // monotonic
}

// unfitTopicError is a dead-letter topic that is missing, or whose settings reject dead letters.
type unfitTopicError struct{ error }

func (e unfitTopicError) Unwrap() error { return e.error }

// needsOperator reports whether retries will fail until a setting or an ACL changes.
func (f *letterFailure) needsOperator(now int64) bool {
	_, unfit := errors.AsType[unfitTopicError](f.err)
	denied := errors.Is(f.err, errAuthorDenied) || errors.Is(f.err, errCopyDenied)
	return (unfit || denied) && now-f.since >= stuckAfterMs
}

func (f *letterFailure) record(err error, now int64) {
	if f.err == nil {
		f.since = now
	}
	if f.err = err; errors.Is(err, errAuthorDenied) {
		f.err = errAuthorDenied
	} else if errors.Is(err, errCopyDenied) {
		f.err = errCopyDenied
	}
}

// Stuck returns the stuck share partitions that this broker leads. A partition can appear with several causes.
func (s *Service) Stuck() (all []Stuck) {
	for _, p := range s.partitions.all() {
		p.whileOpen(func() {
			if p.window != nil {
				all = append(all, p.stuck()...)
			} else if s.now().Steady-p.openedAt >= loadWithinMs {
				all = append(all, Stuck{
					Group: p.key.Group, Topic: p.topic, Partition: p.key.ID.Partition, Cause: Stalled, Detail: "its state cannot be loaded",
				})
			}
		})
	}
	return all
}

func (p *partition) stuck() (all []Stuck) {
	undated := p.undated()
	add := func(cause Cause, detail string) {
		all = append(all, Stuck{
			Group: p.key.Group, Topic: p.topic, Partition: p.key.ID.Partition, Cause: cause, Detail: detail,
			DeadLetterTopic: p.s.settings(p.key.Group).DeadLetterTopic, Halted: cause != LocksExpire && p.halted(undated),
		})
	}
	if undated > 0 {
		add(MalformedDelay, "")
	}
	now := p.s.now().Steady
	if p.window.Stats().Dead > 0 && p.keepsAllDead() {
		add(FailedKept, "")
	} else if f := p.letters.failure; f.err != nil && now-f.since >= stuckAfterMs && p.window.Stats().Dead > 0 {
		add(DeadLettersFail, f.err.Error())
	} else if n := p.window.Stats().Parked; n > 0 {
		add(DeadLettersFail, p.letters.parkedUnder.problem(n))
	}
	if p.window.KeepExpiring(p.s.now()) && p.window.Stats().Unfinished > 0 {
		add(LocksExpire, "")
	}
	if p.saturated() {
		add(Saturated, "")
	}
	if p.stall.scanErr != nil && now < p.stall.scanUntil+scanRetryMs && p.window.NextScan() < p.limit() { // the next fetch renews the error
		add(Unreadable, p.stall.scanErr.Error())
	}
	return all
}
