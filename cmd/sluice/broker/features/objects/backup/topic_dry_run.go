package backup

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

// lookTimeout bounds how long a dry run delays its pause, because the deadline of a mistake may pass meanwhile.
const lookTimeout = 10 * time.Second

// hasLostNothing reports whether the bucket is known to have no deleted record of any topic with this name.
// Records that have expired on schedule do not count. A dry run then needs no pause, which would hold up all erasures.
func (s *Service) hasLostNothing(ctx context.Context, img *meta.Image, topic string) bool {
	ctx, cancel := task.WithTimeout(ctx, s.o.Clock, lookTimeout)
	defer cancel()

	deleted, err := s.listDeleted(ctx, img, topic, kafkaproto.TopicID{})
	if err != nil || slices.ContainsFunc(deleted, func(c restore.Choice) bool { return c.Deleted && c.Offsets > 0 }) {
		return false
	}

	t := img.Topic(topic)
	if t == nil {
		return true
	}
	remains, err := s.readRemains(ctx, topicPrefix(t.ID))
	if err != nil {
		return false
	}

	leaders := s.exchangeProgress(ctx, img, nil)
	schedule := sync.OnceValue(func() expiry { return s.scheduledExpiry(ctx, img, t) })
	for p, r := range remains {
		if r.newest == nil {
			continue
		}

		live, known := leaders[kafkaproto.PartitionID{Topic: t.ID, Partition: p.Index}]
		if !known {
			return false
		}

		deletedUntil := min(live.Start, r.end)
		lost := r.isRewritten()
		if r.start < deletedUntil {
			lost = !schedule().explains(r.ages, deletedUntil)
		}
		if lost {
			return false
		}
	}
	return true
}

// expiry holds the timestamps of the objects that an unchanged retention.ms has deleted, and that are not purged yet.
// Its zero value holds none.
type expiry struct{ fromMs, beforeMs int64 }

// explains reports whether the objects before an offset have all expired. A younger object is the sign of a trim,
// and an older one that of a trimmed backfill or of one broker's shortened default.
func (e expiry) explains(objects []objectAge, end kafkaproto.Offset) bool {
	for _, o := range objects {
		if o.maxTimestamp < max(e.fromMs, 0) || o.maxTimestamp >= e.beforeMs {
			return false
		}
		if o.next >= end {
			return true
		}
	}
	return false
}

func (s *Service) scheduledExpiry(ctx context.Context, img *meta.Image, t *meta.Topic) expiry {
	settings, broker := t.Settings(s.o.Config), s.o.Config.Broker()
	if !settings.Delete || settings.Compact || settings.RetentionAge < 0 {
		return expiry{}
	}

	keptMs := (2*broker.Remote.DeleteDelay + AgedLag(broker.Remote) + broker.RetentionInterval).Milliseconds()
	if s.retentionAt(ctx, img, t, s.nowMs()-keptMs) != strconv.FormatInt(settings.RetentionAge.Milliseconds(), 10) {
		return expiry{}
	}

	e := expiry{beforeMs: s.nowMs() - settings.RetentionAge.Milliseconds()}
	if !Paused(img) { // A pause keeps older objects, which must not renew it.
		e.fromMs = e.beforeMs - keptMs
	}
	return e
}

// retentionAt returns a topic's retention.ms in the last backup until a time, or "" if that is unknown.
func (s *Service) retentionAt(ctx context.Context, img *meta.Image, t *meta.Topic, timeMs int64) string {
	series := img.LastBackup().Series
	backups, err := s.listBackups(ctx)
	if err != nil {
		return ""
	}
	found, err := s.lastUntil(ctx, backups.of(series), timeMs)
	if err != nil {
		return ""
	}

	f, err := s.readIfIntact(ctx, name{sequence: found.Sequence, series: series})
	if err != nil || f == nil {
		return ""
	}
	then := f.topic(t.Name)
	if then == nil || then.ID != t.ID {
		return ""
	}
	return f.setting(then, "retention.ms")
}

// isRewritten reports whether the first object has been replaced, as compaction does without a change of the offsets.
func (r *remainder) isRewritten() bool {
	sameName := func(a, b bucket.Object) bool { return a.Name == b.Name }
	return len(r.base.Objects) > 0 && !slices.EqualFunc(r.base.Objects, r.newest.Objects, sameName)
}
