package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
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
	if maySkipSequences(unnull(op.r.Info().activity.software.Load()), op.r.Version) {
		return false
	}

	mayBeTruncated := op.acks != -1
	recovered := salvage.Separates(0, uint64(p.LeaderEpoch()))
	return !mayBeTruncated && !recovered && op.b.Controller.Image().HoldsHistoryOf(t.ID, b.ProducerID())
}

// maySkipSequences reports whether a client may be aiokafka, which sends no name in ApiVersions, and uses version 7 or
// later of Produce. It spends sequence numbers on batches that fail, even on those that expire unsent while a partition
// has no leader, and it never starts again at 0. It has one batch of a partition in flight, so none can overtake another.
func maySkipSequences(software string, produceVersion int16) bool {
	return software == "" && produceVersion >= 7
}

// excuseIfFinal stops the wait for a producer's first batch if the client will not send it again, as when it is too large
// or a limit rejects it. The batches that are in flight after it are then stored, as in Kafka.
func excuseIfFinal(p *engine.Partition, records []byte, err error) {
	if err == nil || errors.Is(err, kerr.OutOfOrderSequenceNumber) || kerr.IsRetriable(kerr.ErrorForCode(kafkaproto.Code(err))) {
		return
	}
	if h, err := batch.PeekHeader(records); err == nil {
		p.Log().ExcuseProducer(h.ProducerID)
	}
}
