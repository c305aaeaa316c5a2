package queues

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The record exceeds a peer call, and at first also the limit of the dead-letter topic, which another broker leads.
func TestLargeRejectedRecordKeepsItsCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "sluice.balancer.enable=false")
		o.Sluice("topic create jobs -p 1 -c max.message.bytes=10000000 -c retention.policy=acked -c retention.acked.groups=workers")
		o.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
		o.Sluice("config set group workers errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
		if o.Healthy(); o.Leader("jobs") == o.Leader("dlq.jobs") {
			o.moveLeader("dlq.jobs")
		}
		value := make([]byte, 3<<20)
		_, err := rand.NewChaCha8([32]byte{}).Read(value)
		o.Must(err)
		producer := o.Connect(kgo.ProducerBatchMaxBytes(5 << 20))
		o.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Value: value}).FirstErr())

		worker := o.Connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		nextRecords(o.Site, worker)[0].Ack(kgo.AckReject)
		o.Must(worker.FlushAcks(t.Context()))
		site.AwaitOutput(t, o.Leader("jobs"), "raise max.message.bytes")
		o.awaitStart("jobs", 0)

		o.Sluice("topic alter dlq.jobs -c max.message.bytes=10000000")
		o.awaitStart("jobs", 1)
		if letter := nextRecords(o.Site, o.Connect(kgo.ConsumeTopics("dlq.jobs")))[0]; !bytes.Equal(letter.Value, value) {
			t.Errorf("the dead letter has %d bytes, want a copy of the record's %d", len(letter.Value), len(value))
		}
	})
}
