// Command producers is the franz-go or sarama producer of compat/suites/clients/producers, whose script describes the protocol.
//
//	producers franz-go|sarama BROKER
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// send starts to write a record, and reports the result on a channel with room for it.
type send func(topic string, value []byte, result chan error)

func main() {
	connect := map[string]func(string) (send, error){"franz-go": withFranz, "sarama": withSarama}[os.Args[1]]
	producers := make(map[string]send)

	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		words := strings.Fields(in.Text())
		topic := words[0]
		if producers[topic] == nil {
			var err error
			if producers[topic], err = connect(os.Args[2]); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
		}

		var results []chan error
		for _, word := range words[1:] {
			result := make(chan error, 1)
			results = append(results, result)
			producers[topic](topic, valueOf(word), result)
			time.Sleep(300 * time.Millisecond)
		}

		var outcomes []string
		for _, result := range results {
			outcome := "ok"
			if err := <-result; err != nil {
				fmt.Fprintln(os.Stderr, topic, err)
				outcome = "failed"
			}
			outcomes = append(outcomes, outcome)
		}
		fmt.Println(strings.Join(outcomes, " "))
	}
}

func valueOf(word string) []byte {
	if word != "LARGE" {
		return []byte(word)
	}
	value := make([]byte, 5000)
	_, _ = rand.Read(value) // It never fails.
	return value
}

func withFranz(broker string) (send, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	return func(topic string, value []byte, result chan error) {
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { result <- err })
	}, err
}

func withSarama(broker string) (send, error) {
	config := sarama.NewConfig()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll // Idempotence needs this and the next.
	config.Net.MaxOpenRequests = 1
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer([]string{broker}, config)
	if err != nil {
		return nil, err
	}

	go func() {
		for {
			select {
			case message := <-producer.Successes():
				message.Metadata.(chan error) <- nil
			case failure := <-producer.Errors():
				failure.Msg.Metadata.(chan error) <- failure.Err
			}
		}
	}()
	return func(topic string, value []byte, result chan error) {
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value), Metadata: result}
	}, nil
}
