package backup

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// PauseFor is how long the purges stay paused after the last request or restore (R20).
	PauseFor        = time.Hour
	checkPauseEvery = 10 * time.Second
)

// holdName names the hold of the requests for a topic. No topic can have that name, so the start of a restore leaves the
// hold. Each topic has its own, because a leader of release 0.11 keeps only the objects of the topic that a hold names.
func holdName(topic string) string { return "pause/" + topic }

// Paused reports whether a request for a restore has paused the purges.
func Paused(img *meta.Image) bool { return len(img.RestoreHolds()) > 0 }

// pause pauses the purges for the restore of a topic, and returns the earliest time at which they resume.
func (s *Service) pause(ctx context.Context, topic string) (untilMs int64, err error) {
	untilMs = s.nowMs() + PauseFor.Milliseconds()

	c := meta.ChangeTopicRestore{Hold: true}
	c.Next.Name = holdName(topic)
	c.Next.Origins = []string{topic}
	if err := s.submit(ctx, c); err != nil {
		return 0, err
	}
	return untilMs, nil
}

// release removes some holds, except those that a request has renewed since their version.
func (s *Service) release(ctx context.Context, holds map[string]int64) error {
	for _, name := range slices.Sorted(maps.Keys(holds)) {
		c := meta.ChangeTopicRestore{Hold: true, Cancel: true}
		c.Next.Name = name
		c.Next.Version = holds[name]
		if err := s.submit(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// pauseTimer ends the pause on the active controller. A new controller starts the hour again, so the purges never
// resume before a time that any node has reported.
type pauseTimer struct {
	s    *Service
	wake func(within time.Duration) // schedules step
	// holds are those of the last image. A subscriber gets an image before the controller shows it.
	holds atomic.Pointer[map[string]int64]
	// untilMs is the end by the wall clock, or 0 unless this node times a pause.
	untilMs atomic.Int64

	// Only step uses these. timed are the holds that it has seen as the active controller.
	timed map[string]int64
	since time.Duration
}

func (x *pauseTimer) imageChanged(img *meta.Image) {
	holds := img.RestoreHolds()
	if old := x.holds.Swap(&holds); old == nil || !maps.Equal(*old, holds) {
		x.wake(0)
	}
}

func (x *pauseTimer) step(ctx context.Context) time.Duration {
	o := &x.s.o
	holds := x.holds.Load()
	paused := holds != nil && len(*holds) > 0
	if !paused || !o.Controller.Leadership().Ready {
		x.timed = nil
		x.untilMs.Store(0)
		if paused {
			return time.Second
		}
		return task.Idle
	}

	renewed := len(o.Controller.Image().RunningTopicRestores()) > 0
	for name, version := range *holds {
		renewed = renewed || x.timed[name] != version
	}
	x.timed = *holds
	if renewed {
		x.untilMs.Store(x.s.nowMs() + PauseFor.Milliseconds())
		x.since = o.Clock.Steady()
	}

	if o.Clock.Steady()-x.since >= PauseFor && x.s.release(ctx, *holds) == nil {
		o.Logger.Info("resuming the purges of deleted records an hour after the last restore request")
	}
	return checkPauseEvery
}

// PauseProblems describes the pause on the active controller. A nil Service has none.
func (s *Service) PauseProblems() []health.Problem {
	if s == nil {
		return nil
	}
	img, untilMs := s.o.Controller.Image(), s.pauseTimer.untilMs.Load()
	if untilMs == 0 || !Paused(img) {
		return nil
	}

	until := time.UnixMilli(untilMs).UTC().Format(time.RFC3339)
	if len(img.RunningTopicRestores()) > 0 {
		until = "an hour after the running restores have ended"
	}
	return []health.Problem{{
		Kind: "purges_paused", Severity: health.Warning, // A broker of release 0.11 relays it without knowing the kind.
		Text:   "for a restore, the objects of deleted and trimmed records stay in the bucket until " + until,
		Remedy: "wait, or run sluice topic restore --cancel --yes once you need to restore nothing more",
	}}
}
