package consumer

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// The first versions of OffsetCommit and TxnOffsetCommit that know STALE_MEMBER_EPOCH.
const (
	commitWithEpoch    = 9
	txnCommitWithEpoch = 6
)

// CheckCommit implements shard.Group. An older member epoch is valid for partitions that the member has owned since
// that epoch, so that a concurrent heartbeat does not fail a commit or abort a transaction (KIP-1251).
func (g *group) CheckCommit(c *shard.Commit) *kerr.Error {
	if c.Epoch < 0 && (len(g.members) == 0 || c.Transactional && c.Member == "" && c.Instance == "") {
		return nil
	}
	mb := g.members[c.Member]
	switch {
	case mb == nil:
		return kerr.UnknownMemberID
	case !c.Transactional && !mb.isClassic() && c.Version < commitWithEpoch:
		return kerr.UnsupportedVersion
	case c.Epoch == mb.epoch, c.Epoch < mb.epoch && mb.ownedSince(c.Epoch, c.Partitions):
		return nil
	case c.Transactional && c.Version < txnCommitWithEpoch:
		return kerr.IllegalGeneration
	}
	return mb.staleError()
}

func (mb *member) ownedSince(epoch int32, partitions []shard.CommitPartition) bool {
	for _, p := range partitions {
		if since, owned := mb.assignedAt[assign.Partition{Topic: p.TopicID, Index: p.Partition}]; !owned || epoch < since {
			return false
		}
	}
	return true
}

func (mb *member) staleError() *kerr.Error {
	if mb.isClassic() {
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// CheckFetch implements shard.Group.
func (g *group) CheckFetch(id *string, epoch int32) *kerr.Error {
	switch mb := g.members[wire.Deref(id)]; {
	case id == nil:
	case mb == nil:
		return kerr.UnknownMemberID
	case epoch != mb.epoch:
		return mb.staleError()
	}
	return nil
}

// CheckOffsetDelete implements shard.Group.
func (g *group) CheckOffsetDelete() *kerr.Error { return nil }

// RetentionStart implements shard.Group. An empty group counts from the departure of its last member, so that a restart
// of all consumers does not expire the offset of an idle partition.
func (g *group) RetentionStart(committed int64) (int64, bool) {
	if len(g.members) == 0 {
		return max(committed, g.AssignedAt), true
	}
	return committed, true
}
