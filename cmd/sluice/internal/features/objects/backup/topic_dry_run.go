package backup

import (
	"context"
	"slices"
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
// A dry run then needs no pause, which would hold up the erasures of all topics.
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
	for p, r := range remains {
		if r.newest == nil {
			continue
		}

		live, known := leaders[kafkaproto.PartitionID{Topic: t.ID, Partition: p.Index}]
		if !known || r.start < min(live.Start, r.end) || r.isRewritten() {
			return false
		}
	}
	return true
}

// isRewritten reports whether the first object has been replaced, as compaction does without a change of the offsets.
func (r *remainder) isRewritten() bool {
	sameName := func(a, b bucket.Object) bool { return a.Name == b.Name }
	return len(r.base.Objects) > 0 && !slices.EqualFunc(r.base.Objects, r.newest.Objects, sameName)
}
