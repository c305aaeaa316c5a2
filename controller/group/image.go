package group

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// ImageTopics gives the topics of an image.
func ImageTopics(img *meta.Image) Topics { return imageTopics{img: img} }

type imageTopics struct {
	img *meta.Image
	// assignable leaves out the topics that are being restored.
	assignable bool
}

func (i imageTopics) has(t *meta.Topic) bool { return t != nil && !(i.assignable && i.img.Seeding(t)) }

// Topic implements Topics.
func (i imageTopics) Topic(name string) (kafkaproto.TopicID, int32, bool) {
	t := i.img.Topic(name)
	if !i.has(t) {
		return kafkaproto.TopicID{}, 0, false
	}
	return t.ID, int32(len(i.img.Source(t).Partitions)), true
}

// TopicName implements Topics.
func (i imageTopics) TopicName(id kafkaproto.TopicID) (string, bool) {
	t := i.img.TopicByID(id)
	if !i.has(t) {
		return "", false
	}
	return t.Name, true
}

// ImageChanged removes the offsets of topics that the newer image has deleted, and follows a finalization. It does not wait.
func (s *Service) ImageChanged(old, new *meta.Image) {
	if old.FeatureLevel() < new.FeatureLevel() && new.FeatureLevel() >= feature.Level13 {
		count := stepInput(func(m *Machine, to coord.Ticket) {
			m.followFinalization()
			m.env.Out.Reply(to, nil)
		})
		for p := range s.partitions() {
			s.rt.Submit(p, count, func(any, error) {}) // cleanUp repeats the count, and a new coordinator the survey
		}
	}

	deleted := make(map[string]kafkaproto.TopicID)
	for _, c := range meta.TopicChanges(old, new) {
		if c.New == nil {
			deleted[c.Old.Name] = c.Old.ID
		}
	}
	if _, internal := deleted[OffsetsTopic]; internal || len(deleted) <= 1 {
		for _, name := range slices.Sorted(maps.Keys(deleted)) {
			s.TopicDeleted(name, deleted[name])
		}
		return
	}
	// One pass over the groups serves all topics.
	s.dropOffsets(&dropOffsetsInput{gone: func(name string, committed kafkaproto.TopicID) bool {
		id, ok := deleted[name]
		return ok && (committed == id || committed.IsZero())
	}})
}

// ConfigOf is the operator's configuration.
func ConfigOf(b *config.Broker) Config {
	c := DefaultConfig()
	c.MinSessionMs = int32(b.Group.MinSession.Milliseconds())
	c.MaxSessionMs = int32(b.Group.MaxSession.Milliseconds())
	c.InitialDelayMs = int32(b.Group.InitialDelay.Milliseconds())
	c.MaxSize = b.Group.MaxSize
	c.MaxPendingPerGroup = b.Group.MaxPending
	c.OffsetRetentionMs = b.Offsets.Retention.Milliseconds()
	c.KeepOffsets = !b.Offsets.RetentionIsSet
	c.MaxAbandoned = maxAbandoned
	c.MaxAbandonedBytes = int(memory.Limit() / abandonedShare)
	c.RetentionCheckMs = b.Offsets.RetentionInterval.Milliseconds()
	c.MaxMetadataBytes = b.Offsets.MetadataMaxBytes
	c.CommitTimeoutMs = b.Offsets.CommitTimeout.Milliseconds()
	return c
}
