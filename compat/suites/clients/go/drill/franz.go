package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func newFranz(a app, opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.SeedBrokers(a.brokers...), kgo.DialTLSConfig(tlsConfig()))
	if a.has("tuned") {
		opts = append(opts,
			kgo.DialTimeout(2*time.Second),
			kgo.RequestTimeoutOverhead(2*time.Second),
			kgo.ProduceRequestTimeout(3*time.Second),
			kgo.FetchMaxWait(time.Second),
			kgo.MetadataMinAge(time.Second))
	}

	client, err := kgo.NewClient(opts...)
	check(err)
	return client
}

func startFranz(a app) sender {
	group := kgo.ConsumerGroup(a.group)
	if a.has("share") {
		group = kgo.ShareGroup(a.group)
	}
	opts := []kgo.Opt{kgo.ConsumeTopics(a.name), group}
	if a.has("rack") {
		opts = append(opts, kgo.Rack(rack))
	}

	consumer := newFranz(a, opts...)
	go func() {
		for {
			fetches := consumer.PollFetches(context.Background())
			fetches.EachError(func(_ string, _ int32, err error) { slog.Warn("failed to read", "application", a.name, "error", err) })
			fetches.EachRecord(func(r *kgo.Record) { a.read(r.Value) })
		}
	}()

	producer := newFranz(a, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return func(partition int32, value []byte) error {
		return producer.ProduceSync(context.Background(), &kgo.Record{Topic: a.name, Partition: partition, Value: value}).FirstErr()
	}
}
