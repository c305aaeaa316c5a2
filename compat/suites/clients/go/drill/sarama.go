package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/IBM/sarama"
)

type claims struct{ app }

func (claims) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (claims) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c claims) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		c.read(m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func startSarama(a app) sender {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Net.TLS.Enable = tlsConfig() != nil
	if a.acksAll() {
		config.Producer.RequiredAcks = sarama.WaitForAll
	}
	if a.has("rack") {
		config.RackID = rack
	}
	if a.has("tuned") {
		config.Net.DialTimeout = time.Second
		config.Net.ReadTimeout = 4 * time.Second
		config.Producer.Timeout = 3 * time.Second
		config.Producer.Retry.Max = 20
		config.Producer.Idempotent = true
		config.Net.MaxOpenRequests = 1
		config.Consumer.Retry.Backoff = 500 * time.Millisecond
	}

	consumer, err := sarama.NewConsumerGroup(a.brokers, a.group, config)
	check(err)
	go func() {
		for {
			if err := consumer.Consume(context.Background(), []string{a.name}, claims{a}); err != nil {
				slog.Warn("failed to read", "application", a.name, "error", err)
				time.Sleep(time.Second)
			}
		}
	}()

	producer, err := sarama.NewSyncProducer(a.brokers, config)
	check(err)
	return func(partition int32, value []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: a.name, Partition: partition, Value: sarama.ByteEncoder(value)})
		return err
	}
}
