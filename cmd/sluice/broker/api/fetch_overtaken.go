package api

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// readOrSkip is readRecords, but continues at the log start if the topic's acked retention lists a consumer group.
// OFFSET_OUT_OF_RANGE would send its consumer to the end by default, and the next commit would delete all that it has skipped.
// A follower can do the same, because only the leader moves the log start. Mirrors and the readers of other topics get the
// error, because an empty log has no batch that would take them across the gap.
func (op *fetchOp) readOrSkip(t *Topic, p *engine.Partition, offset kafkaproto.Offset, maxBytes int, first bool) (engine.Read, error) {
	for ; ; offset = p.LogStart() {
		rd, err := op.readRecords(p, offset, maxBytes, first)
		if !errors.Is(err, kerr.OffsetOutOfRange) || offset < 0 || offset >= p.LogStart() || len(t.Config.AckedGroups) == 0 ||
			strings.HasPrefix(op.r.ClientID, uses.MirrorClientIDPrefix) {
			return rd, err
		}
		if !host.Find[*acked.Retention](op.b.Features).AnyConsumerGroup(t.Config.AckedGroups) {
			return rd, err
		}
	}
}

// isEmptyBatch reports whether a range is one batch without records, as compaction leaves for an erased last record.
// Java's consumer needs it to reach the end of the log. kafkajs and kafka-go do not advance past it, and fetch it again.
// A fetch therefore returns it only at the end of the log, and does not count it towards min_bytes.
func isEmptyBatch(r store.Range) bool { return r.Len == batch.HeaderSize }

// readRecords is Partition.Read, but skips an empty batch if the client may read beyond it.
func (op *fetchOp) readRecords(p *engine.Partition, offset kafkaproto.Offset, maxBytes int, first bool) (engine.Read, error) {
	rd, err := p.Read(offset, maxBytes, op.iso, first)
	limit := rd.HighWatermark
	if op.iso == engine.ReadCommitted {
		limit = rd.LastStable
	}
	if err != nil || !isEmptyBatch(rd.Range) || rd.Range.Next >= limit {
		return rd, err
	}
	next := rd.Range.Next
	rd.Range.Release()
	return p.Read(next, maxBytes, op.iso, first)
}
