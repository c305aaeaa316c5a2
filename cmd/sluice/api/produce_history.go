package api

import (
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/replica/engine"
)

// hasWholeHistory reports whether every batch that was acknowledged to a batch's producer for this partition has passed
// through its log. Only then can a sequence above 0 from an unknown producer have overtaken an earlier batch (G8).
// A wrong true is fatal for some clients, while a wrong false is Kafka's behaviour.
func (op *produceOp) hasWholeHistory(t *Topic, p *engine.Partition, b batch.Batch) bool {
	if !b.HasProducer() || b.BaseSequence() <= 0 {
		return false // No rule depends on it.
	}

	client := op.r.Info()
	survives := survivesRejection(unnull(client.activity.software.Load()), op.r.Version)
	if !survives && !client.firstBatches.awaits(t.PartitionID(p.TP().Partition), b.ProducerID()) {
		return false
	}

	mayBeTruncated := op.acks != -1
	recovered := salvage.Separates(0, uint64(p.LeaderEpoch()))
	return !mayBeTruncated && !recovered && op.b.Controller.Image().HoldsHistoryOf(t.ID, b.ProducerID())
}

// excuseIfFinal stops the wait for a producer's first batch if the client will not send it again, as when it is too large
// or a limit rejects it. Some clients then continue with the next sequence.
func excuseIfFinal(p *engine.Partition, records []byte, err error) {
	if err == nil || !isFinal(err) {
		return
	}
	if h, err := batch.PeekHeader(records); err == nil {
		p.Log().ExcuseProducer(h.ProducerID)
	}
}
