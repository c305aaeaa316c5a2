package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// recentProducerIDs is how many of the latest ids count as this cluster's own. A mirror, a restore and a recovery skip
// far more, so the ids of a source cluster or of lost metadata are not among them.
const recentProducerIDs = 1 << 20

// HoldsHistoryOf reports whether all that a producer has written under a topic's name went to this topic's logs, and was
// replicated. If so, a partition that has never seen the producer can demand sequence 0. It is false when in doubt.
func (i *Image) HoldsHistoryOf(topic kafkaproto.TopicID, producer kafkaproto.ProducerID) bool {
	t := i.TopicByID(topic)
	if t == nil || t.producersFrom == nil {
		return false
	}
	return producer >= max(*t.producersFrom, i.nextProducer-recentProducerIDs) && producer < i.nextProducer
}

// producersFrom returns the lowest producer id that cannot have written to an earlier topic with a new topic's name, or
// nil if there is none. The names of deleted topics are not kept, so any deletion counts, as does any other cluster.
func (e *execution) producersFrom(r topicRecord) *kafkaproto.ProducerID {
	imported := !e.env.ImportedTopicID.IsZero()
	switch {
	case e.image.FeatureLevel() < feature.Level13 || imported || IsInternal(r.Name) || hasSingleReplica(r.Partitions):
		return nil
	case len(e.image.tombstones) > 0 || e.image.nextProducer >= MirrorProducerIDs:
		return new(e.image.nextProducer)
	}
	return new(kafkaproto.ProducerID(0))
}

// hasSingleReplica reports whether a partition may lose acknowledged records without a trace: only a single replica can
// be relaxed, or start again on an empty disk.
func hasSingleReplica(all []Partition) bool {
	return slices.ContainsFunc(all, func(p Partition) bool { return len(p.Target()) < 2 })
}
