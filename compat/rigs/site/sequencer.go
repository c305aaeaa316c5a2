package site

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Sequencer is an idempotent producer that sends the sequence numbers that a test chooses.
type Sequencer struct {
	Site    *Site
	ID      kafkaproto.ProducerID
	Options []kgo.Opt // of its client
}

// NewSequencer returns a producer with a new id.
func (s *Site) NewSequencer() Sequencer {
	s.T.Helper()
	p := Sequencer{Site: s}
	client := s.Connect()
	defer client.Close()

	s.Eventually(func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(s.T.Context(), client)
		if err != nil {
			return err
		}
		p.ID = kafkaproto.ProducerID(resp.ProducerID)
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return p
}

// Send retries a batch to partition 0 until its result is final, and compares that with want.
func (p Sequencer) Send(topic string, sequence int32, want *kerr.Error) {
	s := p.Site
	s.T.Helper()
	builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: p.ID, BaseSequence: sequence}})
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: fmt.Append(nil, sequence)})
	records, err := builder.Build()
	s.Must(err)

	ctx := s.T.Context()
	client := s.Connect(append([]kgo.Opt{kgo.DisableIdempotentWrite()}, p.Options...)...)
	defer client.Close()

	var got *kerr.Error
	s.Eventually(func() error {
		metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, client)
		if err != nil || len(metadata.Topics[0].Partitions) == 0 {
			return fmt.Errorf("no metadata for %s: %w", topic, err)
		}

		found := metadata.Topics[0]
		req := kmsg.NewPtrProduceRequest()
		req.Topics = []kmsg.ProduceRequestTopic{{
			Topic: topic, TopicID: found.TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}}
		resp, err := req.RequestWith(ctx, client.Broker(int(found.Partitions[0].Leader)))
		if err != nil {
			return err
		}
		if got = kerr.TypedErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); got != nil && got.Retriable {
			return got
		}
		return nil
	})

	if got != want {
		s.T.Fatalf("sequence %d of producer %d to %s: %v, want %v", sequence, p.ID, topic, got, want)
	}
}

// KeepsOrder sends a new producer's second batch before its first, and requires that partition 0 stores them in order.
func (s *Site) KeepsOrder(topic string) {
	s.T.Helper()
	p := s.NewSequencer()
	p.Send(topic, 1, kerr.OutOfOrderSequenceNumber)
	p.Send(topic, 0, nil)
	p.Send(topic, 1, nil)
}
