package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Position is the stored start offset of a share partition.
type Position struct {
	Start kafkaproto.Offset
	// Advanced is true if a leader has stored progress since the offset was last set.
	Advanced bool
	// Copied or Sought is true if AlterMirrored or a client set the offset on a mirrored topic, at feature level 6, and
	// it has not advanced.
	Copied, Sought bool
	// Epoch is the leader epoch that proves Start (package history), or NoEpoch until a leader has opened a reset.
	Epoch kafkaproto.LeaderEpoch
}

// Positions returns the position of every partition for which a group has state. Any broker can serve the call.
// Offsets that a log has lost are not counted as finished, unless that log has no leader.
func (s *Service) Positions(group string, done func(map[kafkaproto.PartitionID]Position, error)) {
	s.listProven(group, func(entries []state.Entry, err error) { done(positionsOf(entries), err) })
}

// StoredPositions is like Positions, but asks no leader. The caller must cut each position to its log.
func (s *Service) StoredPositions(group string, done func(map[kafkaproto.PartitionID]Position, error)) {
	s.list(group, nil, func(entries []state.Entry, err error) { done(positionsOf(entries), err) })
}

func positionsOf(entries []state.Entry) map[kafkaproto.PartitionID]Position {
	all := make(map[kafkaproto.PartitionID]Position, len(entries))
	for _, e := range entries {
		all[e.ID] = Position{
			Start: e.Start, Epoch: e.LeaderEpoch, Advanced: e.Sequence > 0, Copied: e.Sequence == state.Copied, Sought: e.Sequence == state.Sought,
		}
	}
	return all
}

// AlterMirrored is like AlterOffsets, for start offsets that a mirror has copied.
func (s *Service) AlterMirrored(req *kmsg.AlterShareGroupOffsetsRequest, done func(*kmsg.AlterShareGroupOffsetsResponse)) {
	s.alterOffsets(req, state.Copied, nil, done)
}

// SetRestored stores the start offsets of a topic that is being restored. The group may have members, because they cannot
// see that topic yet. It fails with GROUP_ID_NOT_FOUND if the group is of another type.
func (s *Service) SetRestored(group string, starts map[kafkaproto.PartitionID]kafkaproto.Offset, done func(error)) {
	s.o.Groups.ShareGroupStatus(group, true, func(_ bool, err error) {
		if err != nil {
			done(err)
			return
		}
		route.Gather(slices.SortedFunc(maps.Keys(starts), state.CompareIDs), func(id kafkaproto.PartitionID, altered func(error)) {
			s.alterPartition(state.Key{Group: group, ID: id}, starts[id], state.Sought, nil, altered)
		}, func(errs []error) { done(cmp.Or(errs...)) })
	})
}

// marksResets reports whether the state of a topic's partitions records who reset it.
func (s *Service) marksResets(topic kafkaproto.TopicID) bool {
	img := s.o.Image()
	t := img.TopicByID(topic)
	return t != nil && img.Mirrored(t.Name) != nil && img.FeatureLevel() >= feature.Level6
}
