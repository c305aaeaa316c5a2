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
