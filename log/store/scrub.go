package store

import (
	"context"
	"errors"
	"math"
	"sort"
	"sync/atomic"
	"time"
	"weak"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	// scrubStartDelay leaves the disk to a broker that is starting.
	scrubStartDelay = 30 * time.Second
	// scrubSaveEvery is the least time between two checkpoints of a pass.
	scrubSaveEvery = 10 * time.Second
)

// scrubber reads every sealed segment now and then, so that corruption at rest is found before the good copies are gone.
// A pass visits the logs in the order of their names, and resumes after a restart. One goroutine per store.
type scrubber struct {
	s       *Store
	tasks   *task.Group
	pace    pace.Pacer
	state   atomic.Pointer[scrubState]
	saved   scrubState    // what the checkpoint holds
	savedAt time.Duration // of the last attempt, on the monotonic clock
	warning rateLimit
	retries *jobs.Queue // of the segments that could not be read
}

func newScrubber(s *Store) *scrubber {
	c := &scrubber{s: s, tasks: task.NewGroup(s.clock, nil), pace: pace.Pacer{Clock: s.clock, Priority: s.priority}}
	c.retries = jobs.NewQueue(s.jobs)
	c.pace.Rate.Store(s.o.Scrub.BytesPerSec)
	c.state.Store(&scrubState{})
	return c
}

func (c *scrubber) start() {
	interval := c.s.o.Scrub.Interval
	if interval <= 0 {
		return
	}

	c.load()
	c.tasks.Loop(func(ctx context.Context) time.Duration {
		c.pace.Stop = ctx.Done()
		wait := c.untilDue(interval)
		if wait == 0 {
			_ = c.scrub() // After an error the store is closing or has failed.
			wait = interval
		}

		c.save()
		return min(wait, c.retries.Retry())
	})(min(interval, scrubStartDelay))
}

// untilDue returns how long the scrubber still rests.
func (c *scrubber) untilDue(interval time.Duration) time.Duration {
	state := *c.state.Load()
	if state.Running {
		return 0
	}

	now := clock.Stamp(c.s.clock)
	if state.IdleSinceMs > now { // A clock that was ahead must not postpone the pass.
		state.IdleSinceMs = now
		c.state.Store(&state)
	}
	restedMs := now - state.IdleSinceMs
	return units.Duration(max(interval.Milliseconds()-restedMs, 0), time.Millisecond)
}

// scrub completes the current pass, or a new one. An error means that the store is closing or has failed.
func (c *scrubber) scrub() error {
	c.savedAt = c.s.clock.Steady()
	var logs []weak.Pointer[Log] // a pass may take weeks, and must not keep deleted logs in memory
	for _, l := range c.s.Logs() {
		logs = append(logs, weak.Make(l))
	}

	for _, held := range logs {
		l := held.Value()
		if l == nil {
			continue
		}
		if err := c.scrubLog(l); err != nil {
			return err
		}
	}

	now := clock.Stamp(c.s.clock)
	c.state.Store(&scrubState{IdleSinceMs: now, CompletedMs: now})
	return nil
}

// scrubLog reads the segments of a log that the pass has not covered. It looks up each in the current list, because
// retention and compaction go on meanwhile.
func (c *scrubber) scrubLog(l *Log) error {
	state := *c.state.Load()
	from, until := state.remaining(l.tp)
	until = min(until, l.EndOffset())

	for from < until && l.Offline() == nil {
		state.Running = true
		state.Topic = l.tp.Topic
		state.Partition = l.tp.Partition
		state.From = from
		state.Until = until
		c.state.Store(new(state))
		if c.s.clock.Steady()-c.savedAt >= scrubSaveEvery {
			c.save()
		}

		segs := l.list.Local()
		i := sort.Search(len(segs), func(i int) bool { return segs[i].NextOffset() > from })
		if i == len(segs) || segs[i].BaseOffset() >= until {
			break
		}
		if err := c.verify(l, segs[i]); err != nil {
			return err
		}
		from = max(segs[i].NextOffset(), from+1) // a truncation may have lowered the end of the active segment
	}
	return c.s.Err()
}

// verify reports what is wrong with a sealed segment. It returns an error only if the store is closing.
func (c *scrubber) verify(l *Log, seg *segment.Segment) error {
	if !seg.Sealed() {
		return nil
	}

	c.retries.Retry() // a pass may take weeks

	var stopped error
	c.retries.Run(jobs.Job{Name: "scrubbing", Partition: l.tp, Item: segmentName(seg.BaseOffset())}, func() error {
		if !seg.Sealed() || l.Offline() != nil { // since an earlier attempt
			return nil
		}

		err := seg.Verify(c.pace.Take)
		switch {
		case err == nil, errors.Is(err, segment.ErrGone):
		case errors.Is(err, errStop):
			stopped = err
		case kafkaproto.IsCorrupt(err):
			_ = l.readFailed(err)
		default:
			c.s.log.Warn("failed to scrub a segment; corruption in it goes undetected until a retry succeeds; check the disk",
				"partition", l.tp.String(), "error", err)
			return err
		}
		return nil
	})
	return stopped
}

// remaining returns the offsets of a partition that the current pass, or the next, has yet to read.
func (s scrubState) remaining(tp kafkaproto.TopicPartition) (from, until kafkaproto.Offset) {
	order := compareTP(tp, kafkaproto.TopicPartition{Topic: s.Topic, Partition: s.Partition})
	switch {
	case !s.Running || order > 0:
		return 0, math.MaxInt64
	case order == 0:
		return s.From, s.Until
	}
	return 0, 0
}

// ScrubProgress returns the share of the sealed bytes that the current pass has covered, or 1 between passes. completedMs is
// when the last pass ended, in milliseconds since 1970, or 0.
func (s *Store) ScrubProgress() (ratio float64, completedMs int64) {
	state := s.scrubber.state.Load()
	if !state.Running {
		return 1, state.CompletedMs
	}

	var total, left int64
	for _, l := range s.Logs() {
		from, until := state.remaining(l.tp)
		for _, seg := range l.list.Local() {
			if !seg.Sealed() {
				continue
			}
			total += seg.Size()
			if seg.NextOffset() > from && seg.BaseOffset() < until {
				left += seg.Size()
			}
		}
	}
	return 1 - float64(left)/float64(max(total, 1)), state.CompletedMs
}
