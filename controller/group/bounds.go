package group

import (
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Bounds has the logs whose leaders have responded. A partition of a view has the bounds of its source.
type Bounds map[kafkaproto.PartitionID]LogBounds

// LogBounds is the log start of a partition, and the offset after its last record.
type LogBounds struct{ Start, End kafkaproto.Offset }

// boundsFor returns Machine.withBounds for the machine of a shard.
func (s *Service) boundsFor(partition int32, asker *Machine) func([]kafkaproto.PartitionID, func(Bounds)) {
	if s.o.Bounds == nil {
		return nil
	}

	return func(partitions []kafkaproto.PartitionID, then func(Bounds)) {
		s.o.Bounds(partitions, func(bounds Bounds) {
			s.rt.Submit(partition, stepInput(func(m *Machine, to coord.Ticket) {
				if m == asker {
					then(bounds)
				}
				m.env.Out.Reply(to, nil)
			}), func(any, error) {}) // The machine asks again.
		})
	}
}
