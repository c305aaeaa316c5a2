package batch

import "github.com/sluicelog/sluice/kafkaproto"

// brokerEpoch is the producer epoch of a batch that a broker of this cluster wrote itself. The batch has no producer
// id, so Kafka's clients and tools ignore its epoch.
const brokerEpoch kafkaproto.ProducerEpoch = 0x51F6

// MarkFromBroker marks a batch without a producer as written by a broker (feature level 6). Admit removes the mark
// from a client's batch, and a mirror removes it from a copied one.
func (b Batch) MarkFromBroker() {
	b.SetProducer(Producer{ID: kafkaproto.NoProducerID, Epoch: brokerEpoch, BaseSequence: NoSequence})
}

// FromBroker reports whether the producer fields of a batch are those of MarkFromBroker.
func FromBroker(id kafkaproto.ProducerID, epoch kafkaproto.ProducerEpoch) bool {
	return epoch == brokerEpoch && id == kafkaproto.NoProducerID
}

// RemoveBrokerMark undoes MarkFromBroker, and leaves any other batch unchanged.
func (b Batch) RemoveBrokerMark() {
	if b.ProducerEpoch() == brokerEpoch && !b.HasProducer() {
		b.SetProducer(Producer{ID: kafkaproto.NoProducerID, Epoch: -1, BaseSequence: NoSequence})
	}
}
