package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	valueBytes = 1000
	// distinctValues is so many that no batch has a value twice.
	distinctValues = 4096
	// loadBacklog is how many records can be due. That is the size of kafka-go's calls, each of which waits a second.
	loadBacklog = 20_000
	// maxPartitions limits the topic of a load.
	maxPartitions = 1024
	reportEvery   = 20 * time.Millisecond
)

var groupClients = map[string]func(app, *tally){"franz-go": groupFranz, "sarama": groupSarama, "kafka-go": groupKafkaGo}

// runLoad runs a producer or a consumer of the benchmark. The script compat/suites/drill/apps/start describes them.
func runLoad(client, brokers, topic string, group []string) {
	a := app{brokers: strings.Split(brokers, ","), name: topic}
	if len(group) == 0 {
		produceRounds(a, client)
		return
	}

	a.group = group[0]
	var t tally
	go groupClients[client](a, &t)
	for range time.Tick(reportEvery) {
		fmt.Println("count", t.read.Load())
	}
}

func produceRounds(a app, client string) {
	noise := make([]byte, distinctValues*valueBytes)
	_, err := rand.Read(noise)
	check(err)

	var outstanding sync.WaitGroup
	due := make(chan int, loadBacklog)
	go keyedClients[client](a, feed{
		due:   due,
		key:   func(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) },
		value: func(n int) []byte { return noise[n%distinctValues*valueBytes:][:valueBytes] },
		report: func(_ int, err error) {
			check(err)
			outstanding.Done()
		},
	})

	sent := 0
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var millis, rate int64
		_, err := fmt.Sscan(lines.Text(), &millis, &rate)
		check(err)

		began := time.Now()
		for n := int64(0); time.Since(began).Milliseconds() < millis; n++ {
			if rate > 0 {
				time.Sleep(time.Duration(n*int64(time.Second)/rate) - time.Since(began))
			}
			outstanding.Add(1)
			due <- sent
			sent++
		}
		outstanding.Wait()
		fmt.Println("count", sent)
	}
}

// tally checks and counts a consumer's records. Only one goroutine at a time may add those of a partition.
type tally struct {
	read atomic.Int64
	next [maxPartitions]int64
}

func (t *tally) add(partition int, offset int64, value []byte) {
	if offset != t.next[partition] || len(value) != valueBytes {
		check(fmt.Errorf("unexpected record at offset %d of partition %d", offset, partition))
	}
	t.next[partition]++
	t.read.Add(1)
}

func groupFranz(a app, t *tally) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(a.brokers...), kgo.ConsumerGroup(a.group), kgo.ConsumeTopics(a.name))
	check(err)

	for {
		fetches := consumer.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { t.add(int(r.Partition), r.Offset, r.Value) })
	}
}

// talliedClaims is a sarama.ConsumerGroupHandler.
type talliedClaims struct {
	claims
	tally *tally
}

// ConsumeClaim counts the records of one partition.
func (c talliedClaims) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		c.tally.add(int(m.Partition), m.Offset, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func groupSarama(a app, t *tally) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup(a.brokers, a.group, config)
	check(err)

	for {
		check(consumer.Consume(context.Background(), []string{a.name}, talliedClaims{tally: t}))
	}
}

// groupKafkaGo commits each record and waits for that, as the client does by default.
func groupKafkaGo(a app, t *tally) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: a.brokers, Topic: a.name, GroupID: a.group})

	for {
		m, err := reader.ReadMessage(context.Background())
		check(err)
		t.add(m.Partition, m.Offset, m.Value)
	}
}
