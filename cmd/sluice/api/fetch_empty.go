package api

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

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
