package batch

import (
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
)

// BrokerProducer is the producer id of a batch that MarkFromBroker marked. The id alone proves nothing.
const BrokerProducer kafkaproto.ProducerID = 0x51F6 << 48

// MarkFromBroker marks a batch as written by a broker of this cluster (feature level 6): it has a producer id, but no
// sequence and no transaction. Admit rejects such a batch from a client, as Kafka and every earlier release do, and a
// mirror removes its producer. The batch must be appended like a coordinator's. No later epoch can fence it.
func (b Batch) MarkFromBroker() {
	b.SetProducer(Producer{ID: BrokerProducer, Epoch: math.MaxInt16, BaseSequence: NoSequence})
}

// FromBroker reports whether the batch has the mark of MarkFromBroker.
func (h Header) FromBroker() bool {
	return h.ProducerID == BrokerProducer && h.BaseSequence == NoSequence && !h.IsTransactional()
}
