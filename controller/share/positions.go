package share

import (
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Position is the stored start offset of a share partition.
type Position struct {
	Start kafkaproto.Offset
	// Advanced is true if a leader has stored progress since the offset was last set.
	Advanced bool
}

// Positions returns the position of every partition for which a group has state. Any broker can serve the call.
func (s *Service) Positions(group string, done func(map[kafkaproto.PartitionID]Position, error)) {
	s.list(group, nil, func(entries []state.Entry, err error) {
		all := make(map[kafkaproto.PartitionID]Position, len(entries))
		for _, e := range entries {
			all[e.ID] = Position{Start: e.Start, Advanced: e.Sequence > 0}
		}
		done(all, err)
	})
}
