package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	keys = 60
	// maxDue is so large that a client which blocks does not hold back the others.
	maxDue = 1 << 20
)

var keyedClients = map[string]func(app, <-chan int){"franz-go": keyedFranz, "sarama": keyedSarama, "kafka-go": keyedKafkaGo}

// startKeyed starts a producer with default settings, and returns its queue of numbers. It runs until the process exits.
func startKeyed(a app, client string) chan<- int {
	due := make(chan int, maxDue)
	go keyedClients[client](a, due)
	return due
}

func keyOf(n int) []byte   { return fmt.Append(nil, n%keys) }
func valueOf(n int) []byte { return fmt.Append(nil, n) }

func keyedFranz(a app, due <-chan int) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(a.brokers...))
	check(err)

	for n := range due {
		record := &kgo.Record{Topic: a.name, Key: keyOf(n), Value: valueOf(n)}
		producer.Produce(context.Background(), record, func(_ *kgo.Record, err error) { report(a.name, n, err) })
	}
}

func keyedSarama(a app, due <-chan int) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true // It changes only what the application is told.
	producer, err := sarama.NewAsyncProducer(a.brokers, config)
	check(err)

	go func() {
		for {
			select {
			case m := <-producer.Successes():
				report(a.name, m.Metadata.(int), nil)
			case failure := <-producer.Errors():
				report(a.name, failure.Msg.Metadata.(int), failure.Err)
			}
		}
	}()

	for n := range due {
		producer.Input() <- &sarama.ProducerMessage{
			Topic: a.name, Key: sarama.ByteEncoder(keyOf(n)), Value: sarama.ByteEncoder(valueOf(n)), Metadata: n,
		}
	}
}

// keyedKafkaGo writes all that is due in one call, because a call waits a second for its batches to fill.
func keyedKafkaGo(a app, due <-chan int) {
	writer := &kafka.Writer{Addr: kafka.TCP(a.brokers...)}

	for first := range due {
		numbers := []int{first}
		for range len(due) {
			numbers = append(numbers, <-due)
		}
		messages := make([]kafka.Message, len(numbers))
		for i, n := range numbers {
			messages[i] = kafka.Message{Topic: a.name, Key: keyOf(n), Value: valueOf(n)}
		}

		err := writer.WriteMessages(context.Background(), messages...)
		each, partly := errors.AsType[kafka.WriteErrors](err)
		for i, n := range numbers {
			if partly {
				err = each[i]
			}
			report(a.name, n, err)
		}
	}
}
