package operations

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// sequencer is an idempotent producer that sends the sequence numbers that a test chooses.
type sequencer struct {
	s    *site.Site
	id   kafkaproto.ProducerID
	acks kgo.Acks

	versions *kversion.Versions // nil means the newest
}

func newSequencer(s *site.Site) sequencer {
	p := sequencer{s: s, acks: kgo.AllISRAcks()}
	client := s.Connect()
	s.Eventually(func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(s.T.Context(), client)
		if err != nil {
			return err
		}
		p.id = kafkaproto.ProducerID(resp.ProducerID)
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return p
}

// send retries a batch to partition 0 until its result is final, and compares that with want.
func (p sequencer) send(topic string, sequence int32, want *kerr.Error) {
	p.s.T.Helper()
	builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: p.id, BaseSequence: sequence}})
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: fmt.Append(nil, sequence)})
	records, err := builder.Build()
	p.s.Must(err)

	ctx := p.s.T.Context()
	client := p.s.Connect(kgo.RequiredAcks(p.acks), kgo.DisableIdempotentWrite(), kgo.MaxVersions(p.versions))
	var got *kerr.Error
	p.s.Eventually(func() error {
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
		p.s.T.Fatalf("sequence %d of producer %d to %s: %v, want %v", sequence, p.id, topic, got, want)
	}
}

// keepsOrder sends a new producer's second batch before its first.
func keepsOrder(s *site.Site, topic string) {
	s.T.Helper()
	p := newSequencer(s)
	p.send(topic, 1, kerr.OutOfOrderSequenceNumber)
	p.send(topic, 0, nil)
	p.send(topic, 1, nil)
}

func TestFirstBatchIsNotOvertaken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "log.retention.check.interval.ms=500", "producer.id.expiration.ms=2000")
		s.Sluice("topic create t -p 1 -r 3")
		keepsOrder(s.Site, "t")

		expired := newSequencer(s.Site)
		expired.send("t", 0, nil)
		time.Sleep(4 * time.Second)
		s.Sluice("topic trim t --to 3 --yes")
		keepsOrder(s.Site, "t")

		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		keepsOrder(s.Site, "t")

		s.Stop(3)
		s.Must(os.RemoveAll(s.Path(3)))
		s.Start(3)
		s.Healthy()
		s.Eventually(func() error { return s.Try("partition leader t/0 3").Err() })
		keepsOrder(s.Site, "t")
		expired.send("t", 1, nil)
	})
}

// TestUnknownProducerContinues covers the ways in which a partition can lack a producer's acknowledged batches.
func TestUnknownProducerContinues(t *testing.T) {
	cases := map[string]func(s *rig, p sequencer){
		"acks=1": func(_ *rig, p sequencer) {
			p.acks = kgo.LeaderAck()
			p.send("t", 1, nil)
		},
		"a client that may skip sequences": func(_ *rig, p sequencer) {
			p.versions = kversion.V2_1_0() // as aiokafka: Produce v7, and no name in ApiVersions
			p.send("t", 1, nil)
		},
		"another cluster": func(s *rig, p sequencer) {
			p.send("t", 0, nil)
			p.s = site.Start(s.T, 3)
			p.s.Sluice("topic create t -p 1 -r 3")
			p.send("t", 1, nil)
		},
		"the limit on producers": func(s *rig, p sequencer) {
			newSequencer(s.Site).send("t", 0, nil)
			s.Sluice("config set broker sluice.partition.max.producers=1")
			time.Sleep(time.Second)
			p.send("t", 0, kerr.PolicyViolation)
			s.Sluice("config set broker sluice.partition.max.producers=10")
			time.Sleep(time.Second)
			p.send("t", 1, nil)
		},
		"a single replica in the past": func(s *rig, p sequencer) {
			s.Sluice("partition move t/0 --to 1 --wait")
			s.Sluice("partition move t/0 --to 1,2,3 --wait")
			p.send("t", 1, nil)
		},
		"a topic that was created again": func(s *rig, p sequencer) {
			p.send("t", 0, nil)
			s.Sluice("topic delete t --yes")
			s.Sluice("topic create t -p 1 -r 3")
			p.send("t", 1, nil)
		},
		"a restored topic": func(s *rig, p sequencer) {
			s.Sluice("topic create tiered -p 1 -r 3 -c remote.storage.enable=true")
			p.send("tiered", 0, nil)
			s.Await(`tiered`, "cluster restore --dry-run")
			time.Sleep(5 * time.Second)
			s.Sluice("topic delete tiered --yes")
			s.Sluice("topic restore tiered --yes")
			p.send("tiered", 1, nil)
		},
		"recovery of a partition": func(s *rig, p sequencer) {
			p.send("t", 0, nil)
			s.Stop(1, 2, 3)
			for n := 1; n <= 3; n++ {
				s.Must(os.RemoveAll(s.Path(n, "t-0")))
			}
			s.recover("t-0", s.Path(1), s.Path(2), s.Path(3))
			s.Start()
			p.send("t", 1, nil)
		},
		"a promoted mirror": func(s *rig, p sequencer) {
			standby := site.Start(s.T, 3)
			standby.Sluice("mirror create primary --from " + s.Servers())
			standby.Await(`(?m)^t\b`, "topic list")
			standby.Eventually(func() error { return standby.Try("mirror promote primary --force --yes").Err() })
			p.send("t", 0, nil)
			p.s = standby
			p.send("t", 1, nil)
		},
	}

	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, append(site.NewStore(t).Settings(), noBalancer, "sluice.remote.delete.delay.ms=600000")...)
				s.Sluice("topic create t -p 1 -r 3")
				run(s, newSequencer(s.Site))
			})
		})
	}
}
