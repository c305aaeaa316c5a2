package store

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
)

// checkOrigin makes a mirror the only writer of a mirrored log, and rejects a batch that would not keep its source
// offset. next is the offset that the batch would get.
func (l *Log) checkOrigin(b batch.Batch, origin producer.Origin, next kafkaproto.Offset) error {
	switch mirrored := l.config.Load().Mirrored; {
	case mirrored && origin != producer.Mirror:
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s is mirrored and read-only until its mirror is promoted", l.tp)
	case !mirrored && origin == producer.Mirror:
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s is not mirrored", l.tp)
	case mirrored && b.BaseOffset() != next:
		return kafkaproto.Faultf(kerr.OffsetOutOfRange, "mirrored batch has offset %d, but %s ends at %d", b.BaseOffset(), l.tp, next)
	}
	return nil
}

// mirrorShips returns the highest offset at which a snapshot of the log up to end may begin. A mirrored log includes
// its last batch if that is local, because the new replica may become the leader.
func (l *Log) mirrorShips(end kafkaproto.Offset) kafkaproto.Offset {
	if !l.config.Load().Mirrored || end <= l.LocalStart() {
		return end
	}
	last, err := l.ReadEntries(end-1, 1, end)
	defer last.Release()
	if err != nil || last.Len == 0 { // the new replica reads the batch from the bucket
		return end
	}
	return last.First
}
