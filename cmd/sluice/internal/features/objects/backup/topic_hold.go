package backup

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// holdFor limits how long an abandoned command delays the deletion of objects, and so an erasure.
	holdFor        = 15 * time.Minute
	checkHoldEvery = 10 * time.Second
)

// holdTopic keeps the objects from which a client is about to restore a topic (R20).
func (s *Service) holdTopic(ctx context.Context, actor audit.Actor, topic, name string) error {
	can := permissions{authorizer: s.o.Authorizer, actor: actor}
	can.needCreate(topic)
	if can.denial != nil {
		return can.denial
	}

	c := meta.ChangeTopicRestore{Hold: true}
	c.Next.Name = name
	c.Next.Origins = []string{topic}
	return s.submit(ctx, c)
}

// releaseHold removes the hold for a name. With a version other than 0, it leaves a renewed one.
func (s *Service) releaseHold(ctx context.Context, name string, version int64) error {
	c := meta.ChangeTopicRestore{Hold: true, Cancel: true}
	c.Next.Name = name
	c.Next.Version = version
	return s.submit(ctx, c)
}

// holdExpiry removes the holds that their commands have left. Each node counts the time, so a failover does not extend it.
type holdExpiry struct {
	s    *Service
	wake func(within time.Duration) // schedules step
	// holds are those of the last image. A subscriber gets an image before the controller shows it.
	holds atomic.Pointer[map[string]int64]
	since map[int64]time.Duration // by version; only step uses it
}

func (x *holdExpiry) imageChanged(img *meta.Image) {
	holds := img.RestoreHolds()
	if old := x.holds.Swap(&holds); len(holds) > 0 && (old == nil || !maps.Equal(*old, holds)) {
		x.wake(0)
	}
}

func (x *holdExpiry) step(ctx context.Context) time.Duration {
	holds := x.holds.Load()
	if holds == nil || len(*holds) == 0 {
		x.since = nil
		return task.Idle
	}

	o := &x.s.o
	now := o.Clock.Steady()
	since := make(map[int64]time.Duration)
	for name, version := range *holds {
		began, known := x.since[version]
		if !known {
			began = now
		}
		since[version] = began

		if now-began >= holdFor && o.Controller.Leadership().Ready && x.s.releaseHold(ctx, name, version) == nil {
			o.Logger.Info("no longer keeping objects for a restore that was not started", "topic", name)
		}
	}
	x.since = since
	return checkHoldEvery
}
