package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// checkStrictOrder rejects a batch without sequence numbers on a topic with order.strict=true, because a
// retry could duplicate or reorder it. Clients do not retry INVALID_RECORD and show its message.
func checkStrictOrder(t *Topic, b batch.Batch) error {
	if !t.Config.StrictOrder || b.ProducerID() >= 0 {
		return nil
	}
	return kafkaproto.Faultf(kerr.InvalidRecord,
		"topic %s has order.strict=true and accepts only idempotent producers: set enable.idempotence=true", t.Name)
}
