package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// CommitRestored adds the offsets of a topic that is being restored. The group may have members, because they cannot see
// that topic yet. An offset that the group has committed there stays.
func (s *Service) CommitRestored(req *kmsg.OffsetCommitRequest, reply func(*kmsg.OffsetCommitResponse)) {
	in := &commitInput{version: req.Version, group: req.Group, generation: -1, retention: -1, seek: true, copies: true, adds: true}
	s.commitOffsets(req, in, reply)
}

// checkAdd returns nil unless the group is a share group, which has no committed offsets.
func (m *Machine) checkAdd(group string) *kerr.Error {
	if m.share.Group(group) != nil {
		return kerr.GroupIDNotFound
	}
	return nil
}

func (m *Machine) hasOffset(key offsets.Key, p *shard.CommitPartition) bool {
	old := m.offsets.Committed(key)
	return old != nil && old.TopicID == p.TopicID
}
