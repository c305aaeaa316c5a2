package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/salvage"
)

// This file records which history of its partition a committed offset refers to (package history).

// withEpochs completes a commit with what the metadata and the partition's leader say of its history.
func (s *Service) withEpochs(in *commitInput, p shard.CommitPartition) shard.CommitPartition {
	img := s.o.Image()
	t := img.TopicByID(p.TopicID)
	if s.o.LeaderEpoch == nil || t == nil || img.FeatureLevel() < feature.Level7 {
		return p
	}
	listed := t.HasAckedRetention() && s.cluster.awaits(t.Name, in.group)
	t = img.Source(t)
	lossless := s.losslessEpochs(t, p.Partition)
	p.Listed, p.Relaxed = listed && !in.seek, lossless == 0
	p.CurrentEpoch = max(0, s.o.LeaderEpoch(kafkaproto.PartitionID{Topic: t.ID, Partition: p.Partition}))
	if restored := img.RestoredTopic(t.Name); in.seek && img.Restoring() && restored != nil && int(p.Partition) < len(restored.Seeds) {
		p.CurrentEpoch = kafkaproto.LeaderEpoch(restored.Seeds[p.Partition].Term + 1) // It has no leader until the restore ends.
	}
	if in.seek && img.Seeding(t) {
		p.CurrentEpoch = kafkaproto.LeaderEpoch(img.TopicRestore(t.Name).Term + 1)
	}
	if listed && p.CurrentEpoch > 0 && img.FeatureLevel() >= feature.Level9 {
		p.IntactThrough = p.CurrentEpoch + lossless
	}
	// A power loss leaves no gap in the epochs, and the present settings do not show that the partition was relaxed then.
	// Where the offset deletes nothing, they decide all the same, because Sarama repeats the epoch that it has fetched.
	if p.LeaderEpoch > 0 && (t.HasAckedRetention() || p.Relaxed) {
		p.CurrentEpoch = min(p.CurrentEpoch, p.LeaderEpoch)
	}
	if in.seek && p.LeaderEpoch == history.Doubted {
		p.LeaderEpoch, p.CurrentEpoch = kafkaproto.NoEpoch, history.Doubted
	}
	return p
}

// losslessEpochs returns how many epochs can follow one without a loss. A recovery skips more; a relaxed partition's crash skips none.
func (s *Service) losslessEpochs(t *meta.Topic, partition int32) kafkaproto.LeaderEpoch {
	if int(partition) < len(t.Partitions) && len(t.Partitions[partition].Replicas) == 1 && !t.Settings(s.o.Settings).Strict {
		return 0
	}
	return salvage.TermGap / 4
}

// proofOf returns the leader epoch that proves a new commit, or 0. That is the current epoch, unless the commit shows
// that its sender read the log before a recovery, or a member only repeats its offset.
//
// A consumer that commits no epoch may have missed a loss, and skipped the records at the reused offsets. In a listed group
// it keeps the earlier proof, which blocks deletion until a seek.
func (m *Machine) proofOf(key offsets.Key, p *shard.CommitPartition, member bool) kafkaproto.LeaderEpoch {
	if p.LeaderEpoch > 0 && salvage.Separates(uint64(p.LeaderEpoch), uint64(p.CurrentEpoch)) {
		return p.LeaderEpoch
	}
	if member && p.CurrentEpoch > 0 && p.LeaderEpoch > p.CurrentEpoch { // the coordinator has missed an election
		return p.LeaderEpoch
	}
	earlier := min(p.CurrentEpoch, 1) // Without a proof, the consumer may have read in any epoch.
	if old := m.offsets.Committed(key); old != nil && old.BelongsTo(p.TopicID) && old.Proof > 0 {
		if earlier = old.Proof; member && old.Offset == p.Offset && old.Epoch == p.LeaderEpoch {
			return earlier
		}
	}
	mayFollowLoss := p.Relaxed || p.CurrentEpoch == 0 || earlier == history.Doubted || salvage.Separates(uint64(earlier), uint64(p.CurrentEpoch))
	if p.Listed && p.LeaderEpoch <= 0 && mayFollowLoss {
		return earlier
	}
	return p.CurrentEpoch
}

// storedProof falls back on the client's epoch. No leader has epoch 0, which some clients commit for every offset.
func storedProof(v *offsets.Value) kafkaproto.LeaderEpoch {
	switch {
	case v.Proof > 0:
		return v.Proof
	case v.Epoch > 0:
		return v.Epoch
	}
	return kafkaproto.NoEpoch
}

// hasProofTag reports whether an OffsetFetch asks for proofs, or whether an OffsetCommit is a seek. Without the tag, a
// seek looks like the commit of a manually assigned consumer.
func hasProofTag(tags *kmsg.Tags) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == history.ProofTag })
	return found
}
