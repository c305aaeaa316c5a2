package main

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/segmentio/kafka-go"
)

func startKafkaGo(a app) sender {
	logger := slog.NewLogLogger(slog.With("application", a.name).Handler(), slog.LevelInfo)
	config := kafka.ReaderConfig{Brokers: a.brokers, Topic: a.name, GroupID: a.group, ErrorLogger: logger}
	byKey := kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return int(m.Key[0]) })
	writer := &kafka.Writer{Addr: kafka.TCP(a.brokers...), Topic: a.name, Balancer: byKey}

	// Applications would otherwise share the default transport's connections and metadata.
	writer.Transport = &kafka.Transport{Dial: kafka.DefaultTransport.(*kafka.Transport).Dial, TLS: tlsConfig()}
	config.Dialer = new(*kafka.DefaultDialer)
	config.Dialer.TLS = tlsConfig()
	if a.acksAll() {
		writer.RequiredAcks = kafka.RequireAll
	}
	if a.has("tuned") {
		config.Dialer = &kafka.Dialer{Timeout: time.Second}
		config.MaxWait = 2 * time.Second
		config.HeartbeatInterval = time.Second
		writer.WriteTimeout = 4 * time.Second
		writer.Transport = &kafka.Transport{Dial: (&net.Dialer{Timeout: time.Second}).DialContext, MetadataTTL: 2 * time.Second}
	}

	reader := kafka.NewReader(config)
	go func() {
		for {
			m, err := reader.FetchMessage(context.Background())
			if err == nil {
				a.read(m.Value)
				err = reader.CommitMessages(context.Background(), m)
			}
			if err != nil {
				logger.Println(err)
			}
		}
	}()

	return func(partition int32, value []byte) error {
		return writer.WriteMessages(context.Background(), kafka.Message{Key: []byte{byte(partition)}, Value: value})
	}
}
