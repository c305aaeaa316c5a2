package records

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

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
	return service.Explain("produce to "+r.Topic, err, rejections[service.CodeOf(err)])
}

// rejections replace the broker's messages, which franz-go drops.
var rejections = map[*kerr.Error]string{
	kerr.PolicyViolation: "the topic is a read-only view",
	kerr.InvalidRecord:   "the broker rejected the record; a compacted topic requires a key",
}
