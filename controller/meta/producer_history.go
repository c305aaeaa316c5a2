package meta

import (
	"encoding/binary"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	// From level 13 on, a cluster counts its producer ids from a random base between these two. A producer can outlive its
	// cluster and reach another at the same address, which must not take that id for one of its own. The bases end far
	// below MirrorProducerIDs, and a cluster that counts from 0 does not reach them.
	lowestProducerBase kafkaproto.ProducerID = 1 << 37
	producerBasesEnd   kafkaproto.ProducerID = 1 << 39

	// recentProducerIDs is how many of the latest ids count as this cluster's own. A mirror, a restore and a recovery skip
	// far more, so the ids of a source cluster or of lost metadata are not among them.
	recentProducerIDs = 1 << 20
)

// LowestProducerID returns the id below which brokers discard the blocks that they have reserved. All later blocks begin
// at or above it.
func (i *Image) LowestProducerID() kafkaproto.ProducerID {
	switch {
	case i.nextProducer >= MirrorProducerIDs:
		return MirrorProducerIDs
	case i.FeatureLevel() >= feature.Level13:
		return lowestProducerBase
	}
	return 0
}

// firstProducerID returns the start of the next block, and draws the base if the cluster has none yet.
func (e *execution) firstProducerID() (kafkaproto.ProducerID, error) {
	first := max(e.image.nextProducer, e.env.MinProducerID)
	if first >= e.image.LowestProducerID() {
		return first, nil
	}
	return e.drawProducerID(lowestProducerBase, producerBasesEnd-lowestProducerBase)
}

// drawProducerID returns one of the count ids that begin at least.
func (e *execution) drawProducerID(least, count kafkaproto.ProducerID) (kafkaproto.ProducerID, error) {
	random, err := kafkaproto.NewTopicID(e.env.Random)
	return least + kafkaproto.ProducerID(binary.BigEndian.Uint64(random[8:])%uint64(count)), err
}

// HoldsHistoryOf reports whether all that a producer has written under a topic's name went to this topic's logs, and was
// replicated. If so, a partition that has never seen the producer can demand sequence 0. It is false when in doubt.
func (i *Image) HoldsHistoryOf(topic kafkaproto.TopicID, producer kafkaproto.ProducerID) bool {
	t := i.TopicByID(topic)
	if t == nil || t.producersFrom == nil {
		return false
	}
	return producer >= max(*t.producersFrom, lowestProducerBase, i.nextProducer-recentProducerIDs) && producer < i.nextProducer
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
