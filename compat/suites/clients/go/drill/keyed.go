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

// feed gives a producer its records, each of which has a number.
type feed struct {
	due        <-chan int
	key, value func(n int) []byte
	report     func(n int, err error)
}

var keyedClients = map[string]func(app, feed){"franz-go": keyedFranz, "sarama": keyedSarama, "kafka-go": keyedKafkaGo}

// startKeyed starts a producer with default settings, and returns its queue of numbers. It runs until the process exits.
func startKeyed(a app, client string) chan<- int {
	due := make(chan int, maxDue)
	go keyedClients[client](a, feed{
		due:    due,
		key:    func(n int) []byte { return fmt.Append(nil, n%keys) },
		value:  func(n int) []byte { return fmt.Append(nil, n) },
		report: func(n int, err error) { report(a.name, n, err) },
	})
	return due
}

func keyedFranz(a app, f feed) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(a.brokers...))
	check(err)

	for n := range f.due {
		record := &kgo.Record{Topic: a.name, Key: f.key(n), Value: f.value(n)}
		producer.Produce(context.Background(), record, func(_ *kgo.Record, err error) { f.report(n, err) })
	}
}

func keyedSarama(a app, f feed) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true // It changes only what the application is told.
	producer, err := sarama.NewAsyncProducer(a.brokers, config)
	check(err)

	go func() {
		for {
			select {
			case m := <-producer.Successes():
				f.report(m.Metadata.(int), nil)
			case failure := <-producer.Errors():
				f.report(failure.Msg.Metadata.(int), failure.Err)
			}
		}
	}()

	for n := range f.due {
		producer.Input() <- &sarama.ProducerMessage{
			Topic: a.name, Key: sarama.ByteEncoder(f.key(n)), Value: sarama.ByteEncoder(f.value(n)), Metadata: n,
		}
	}
}

// keyedKafkaGo writes all that is due in one call, because a call waits a second for its batches to fill.
func keyedKafkaGo(a app, f feed) {
	writer := &kafka.Writer{Addr: kafka.TCP(a.brokers...)}

	for first := range f.due {
		numbers := []int{first}
		for range len(f.due) {
			numbers = append(numbers, <-f.due)
		}
		messages := make([]kafka.Message, len(numbers))
		for i, n := range numbers {
			messages[i] = kafka.Message{Topic: a.name, Key: f.key(n), Value: f.value(n)}
		}

		err := writer.WriteMessages(context.Background(), messages...)
		each, partly := errors.AsType[kafka.WriteErrors](err)
		for i, n := range numbers {
			if partly {
				err = each[i]
			}
			f.report(n, err)
		}
	}
}
