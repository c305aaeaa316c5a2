// Command sarama runs one step of compat/suites/clients/old/run with sarama 1.30.
//
//	sarama KAFKA_VERSION SERVERS STEP TOPIC [NUMBER...]
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/Shopify/sarama"
)

func main() {
	if err := run(os.Args[1], strings.Split(os.Args[2], ","), os.Args[3], os.Args[4], os.Args[5:]); err != nil {
		fmt.Fprintln(os.Stderr, "sarama:", err)
		os.Exit(1)
	}
}

func run(version string, servers []string, step, topic string, args []string) (err error) {
	numbers := make([]int, len(args))
	for i, arg := range args {
		if numbers[i], err = strconv.Atoi(arg); err != nil {
			return err
		}
	}

	config := sarama.NewConfig()
	if config.Version, err = sarama.ParseKafkaVersion(version); err != nil {
		return err
	}
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	switch step {
	case "produce":
		return produce(servers, config, topic, numbers[0], numbers[1])
	case "consume":
		return consume(servers, config, topic, numbers[0])
	}

	admin, err := sarama.NewClusterAdmin(servers, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, admin.Close()) }()

	switch step {
	case "create":
		return admin.CreateTopic(topic, &sarama.TopicDetail{
			NumPartitions:     3,
			ReplicationFactor: int16(numbers[0]),
			ConfigEntries:     map[string]*string{"retention.ms": new("3600000")},
		}, false)
	case "overrides":
		return printOverrides(admin, topic)
	case "delete":
		return admin.DeleteTopic(topic)
	}
	return fmt.Errorf("unknown step %q", step)
}

func printOverrides(admin sarama.ClusterAdmin, topic string) error {
	entries, err := admin.DescribeConfig(sarama.ConfigResource{Type: sarama.TopicResource, Name: topic})
	for _, e := range entries {
		if !e.Default {
			fmt.Printf("%s=%s\n", e.Name, e.Value)
		}
	}
	return err
}

func produce(servers []string, config *sarama.Config, topic string, first, last int) error {
	producer, err := sarama.NewSyncProducer(servers, config)
	if err != nil {
		return err
	}

	var messages []*sarama.ProducerMessage
	for n := first; n <= last; n++ {
		value := sarama.StringEncoder(strconv.Itoa(n))
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: value, Value: value})
	}
	return errors.Join(producer.SendMessages(messages), producer.Close())
}

func consume(servers []string, config *sarama.Config, topic string, count int) error {
	group, err := sarama.NewConsumerGroup(servers, topic, config)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	p := &printer{done: cancel}
	p.left.Store(int64(count))
	for err == nil && ctx.Err() == nil {
		err = group.Consume(ctx, []string{topic}, p)
	}
	return errors.Join(err, group.Close())
}

// printer prints and marks records, and calls done after the last one that is expected.
type printer struct {
	left atomic.Int64
	done func()
}

func (*printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (p *printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
		if p.left.Add(-1) == 0 {
			p.done()
		}
	}
	return nil
}
