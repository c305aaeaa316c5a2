package records

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/offsets"
)

// Produce writes one record to an existing topic and sets its partition and offset. The partition -1 is chosen by key.
func Produce(ctx context.Context, c *service.Client, r *kgo.Record) error {
	details, err := c.Topics(ctx, r.Topic)
	if err != nil {
		return err
	}
	opts := []kgo.Opt{kgo.ProducerLinger(0), kgo.MetadataMinAge(250 * time.Millisecond)}
	if r.Partition != -1 {
		if _, ok := details[0].Partitions[r.Partition]; !ok {
			return offsets.MissingPartition(r.Topic, r.Partition)
		}
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, err := c.With(opts...)
	if err != nil {
		return err
	}
	defer producer.Close()
	acknowledged := make(chan error, 1)
	sent := *r // An idempotent producer keeps a record in flight after its context ends.
	producer.Produce(ctx, &sent, func(_ *kgo.Record, err error) { acknowledged <- err })
	select {
	case err = <-acknowledged:
		*r = sent
	case <-ctx.Done():
		return fmt.Errorf("produce to %s: the record was not acknowledged, but may have been written: %w", r.Topic, ctx.Err())
	}
	var reason string // franz-go drops the broker's message
	switch service.CodeOf(err) {
	case kerr.PolicyViolation:
		reason = ViolatedPolicy(ctx, c, r.Topic)
	case kerr.InvalidRecord:
		reason = "the broker rejected the record; a compacted topic requires a key"
	}
	return service.Explain("produce to "+r.Topic, err, reason)
}

// ViolatedPolicy explains why a write to a topic failed with POLICY_VIOLATION. It gets the broker's message from a Produce
// request without records, which writes nothing and needs no further permission.
func ViolatedPolicy(ctx context.Context, c *service.Client, topic string) string {
	const unknown = "the topic is read-only, or the partition has reached sluice.partition.max.producers"
	ctx, cancel := service.Optional(ctx)
	defer cancel()
	details, err := c.Topics(ctx, topic)
	if err != nil {
		return unknown
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: details[0].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: []byte{}}},
	}}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil || len(resp.Topics) != 1 {
		return unknown
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == kerr.PolicyViolation.Code && p.ErrorMessage != nil {
			return *p.ErrorMessage
		}
	}
	return unknown
}
