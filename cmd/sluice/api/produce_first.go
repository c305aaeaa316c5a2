package api

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// javaSoftware is the Java client's name in ApiVersions (KIP-511).
const javaSoftware = "apache-kafka-java"

// maxRetriedPartitions bounds the memory of a connection's firstBatches.
const maxRetriedPartitions = 256

// firstBatches has the producers of a connection whose sequence 0 was rejected with a retriable error.
type firstBatches struct {
	mu      sync.Mutex
	retried map[kafkaproto.PartitionID]kafkaproto.ProducerID
}

// isFinal reports whether a client gives up a batch after an error. Some clients then continue with the next sequence.
func isFinal(err error) bool {
	return !errors.Is(err, kerr.OutOfOrderSequenceNumber) && !kerr.IsRetriable(kerr.ErrorForCode(kafkaproto.Code(err)))
}

// noteResult records whether a producer must send its first batch again. It ignores all other batches.
func (f *firstBatches) noteResult(id kafkaproto.PartitionID, records []byte, result error) {
	h, err := batch.PeekHeader(records)
	if err != nil || !h.HasProducer() || h.BaseSequence != 0 {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case result == nil || isFinal(result):
		delete(f.retried, id)
	case f.retried == nil || len(f.retried) >= maxRetriedPartitions:
		f.retried = map[kafkaproto.PartitionID]kafkaproto.ProducerID{id: h.ProducerID}
	default:
		f.retried[id] = h.ProducerID
	}
}

// awaits reports whether a producer must still send its first batch again.
//
// librdkafka waits for the old leader's responses before it writes to a new one. Its batches can therefore overtake each
// other only on one connection.
func (f *firstBatches) awaits(id kafkaproto.PartitionID, producer kafkaproto.ProducerID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	waiting, ok := f.retried[id]
	return ok && waiting == producer
}

// survivesRejection reports whether a client continues after a wrong OUT_OF_ORDER_SEQUENCE_NUMBER. No stored fact shows
// that a producer comes from another cluster at the same address, or has skipped a batch that an ACL denied. Java then
// starts again at sequence 0, but librdkafka, aiokafka and KafkaJS fail until they are restarted.
//
// A client without a name counts as an old Java client only below the version of Produce that aiokafka and KafkaJS use.
func survivesRejection(software string, produceVersion int16) bool {
	return software == javaSoftware || software == "" && produceVersion < 7
}
