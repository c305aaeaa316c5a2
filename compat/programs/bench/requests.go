package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// requestCase is a set of topics, and the loads that run on them one after the other.
type requestCase struct {
	name     string
	brokers  int
	topics   topicSet
	settings []string // of a single broker, which is restarted for them
	loads    []requestLoad
}

// topicSet describes the topics that exist before a case's first load.
type topicSet struct {
	count, partitions int
	config            map[string]*string
	batches           int // of storedBatch in each partition; needs a single broker
}

// requestLoad has workers that each repeat an operation without a pause.
type requestLoad struct {
	name    string
	workers int
	prepare preparation
}

type (
	operation   func() error
	preparation func(r *requestRun, worker int) (operation, error)
)

// requestCases is the table of loads that are measured per operation.
func requestCases() []requestCase {
	oneTopic := func(partitions int) topicSet { return topicSet{count: 1, partitions: partitions} }
	topicWith := func(key, value string) topicSet {
		return topicSet{count: 1, partitions: 12, config: map[string]*string{key: &value}}
	}
	orders := func(codec batch.Codec) preparation {
		return producing(batchShape{records: 256, size: 250, codec: codec}, 1)
	}
	history := topicSet{count: 1, partitions: 4, batches: 20_000, config: map[string]*string{"message.timestamp.type": new("LogAppendTime")}}
	metadata := requestLoad{"Metadata", 4, listingMetadata}
	creation := requestLoad{"create 10 partitions", 1, creating(10, nil)}

	return []requestCase{
		{name: "produce", brokers: 1, topics: oneTopic(12), loads: []requestLoad{
			{"gzip", 24, orders(batch.Gzip)},
			{"snappy", 24, orders(batch.Snappy)},
			{"lz4", 24, orders(batch.LZ4)},
			{"zstd", 24, orders(batch.Zstd)},
			{"zstd, one record", 48, producing(batchShape{records: 1, size: 500, codec: batch.Zstd}, 1)},
			{"4,000 records of 20 B", 8, producing(batchShape{records: 4000, size: 20}, 1)},
		}},
		{name: "produce", brokers: 1, topics: topicWith("compression.type", "zstd"), loads: []requestLoad{
			{"compressed by the broker", 24, orders(batch.None)},
		}},
		{name: "produce", brokers: 1, topics: topicWith("max.message.bytes", "6000000"), loads: []requestLoad{
			{"one record of 5 MB", 4, producing(batchShape{records: 1, size: 5e6}, 1)},
		}},
		{name: "produce", brokers: 1, topics: oneTopic(100), loads: []requestLoad{
			{"2 records to each of 100 partitions", 8, producing(batchShape{records: 2, size: 250}, 100)},
		}},
		{name: "seek", brokers: 1, topics: history, loads: []requestLoad{
			{"16 KiB at a random offset", 16, fetchingAtRandom},
			{"the offset for a time", 16, findingTime},
		}},
		{name: "connections", brokers: 1, topics: oneTopic(1), loads: []requestLoad{
			{"one record to 50 waiting consumers", 1, fanningOut(50)},
			{"connect and write one record", 16, connecting},
		}},
		{name: "offset commits", brokers: 1, topics: oneTopic(4), loads: []requestLoad{
			{"50 groups", 50, committing},
			{"1 group", 1, committing},
		}},
		{name: "transactions", brokers: 1, topics: oneTopic(12), loads: []requestLoad{
			{"20 producers", 20, transacting},
			{"1 producer", 1, transacting},
		}},
		{name: "3,000 partitions", brokers: 1, topics: topicSet{count: 300, partitions: 10, batches: 1}, loads: []requestLoad{
			metadata,
			{"ListOffsets", 4, listingEnds},
			{"Fetch without a session or new records", 4, fetchingAtEnds},
			{"DescribeConfigs of their 300 topics", 4, describingTopics},
		}},
		{name: "3,000 partitions", brokers: 3, topics: topicSet{count: 300, partitions: 10}, loads: []requestLoad{metadata}},
		{name: "topics", brokers: 1, loads: []requestLoad{
			{"create and delete 12 partitions", 4, creating(12, (*requestRun).deleteTopic)},
			creation,
		}},
		{name: "topics", brokers: 3, loads: []requestLoad{creation}},
		{name: "integration test", brokers: 1, settings: []string{"group.initial.rebalance.delay.ms=0"}, loads: []requestLoad{
			{"a topic, a record, a group, deletion", 1, creating(3, (*requestRun).useAndDelete)},
		}},
	}
}

var requestLines = []line{
	{what: "operations/s", format: "%.1f", of: loadResult.rate},
	{what: "broker CPU µs/operation", format: "%.0f", of: cpuPerRecord.of, less: true},
}

func (c requestCase) key() string { return fmt.Sprintf("requests, RF %d: %s", c.brokers, c.name) }
func (c requestCase) size() int   { return c.brokers }

func (c requestCase) run(t *table, systems []*system, s settings) (err error) {
	if c.settings != nil {
		for _, b := range systems {
			before := slices.Clone(b.brokers[0].argv)
			defer func() { err = errors.Join(err, b.restartWith(before, nil)) }()
			if err := b.restartWith(before, c.settings); err != nil {
				return err
			}
		}
	}

	runs := make([][][]loadResult, len(systems)) // by system, pair and load
	for pair := range s.pairs {
		for i, b := range systems {
			o := s.shorten(loadOptions{Spell: 4 * time.Second})
			o.Warm = o.Spell / 2
			if pair == 0 && i > 0 { // Each load has code of its own for Kafka to compile.
				o.Warm = max(o.Warm, s.warm/3)
			}

			results, err := c.measure(b, o, pair == 0 && i == 0, s)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.key(), b.name, err)
			}
			runs[i] = append(runs[i], results)
		}
	}

	for at, load := range c.loads {
		for _, l := range requestLines {
			figures := make([][]float64, len(systems))
			for i := range systems {
				for _, results := range runs[i] {
					figures[i] = append(figures[i], l.of(results[at]))
				}
			}
			t.add(c.key()+", "+load.name, strict.name, unsynced.name, l, figures)
		}
	}
	return nil
}

// measure runs each load once, on new topics.
func (c requestCase) measure(b *system, o loadOptions, profiled bool, s settings) (results []loadResult, err error) {
	o = o.against(b, fmt.Sprint("bench-", time.Now().UnixNano()))
	r, err := newRequestRun(o, c.topics)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.close(), b.awaitFreedSpace(o.Topic)) }()

	if err := r.createTopics(); err != nil {
		return nil, err
	}
	for _, load := range c.loads {
		name := c.key() + ", " + load.name
		if profile := (benchCase{name: name, load: o}).profiler(b, strict, s); profiled && profile != nil {
			go profile()
		}

		result, err := r.measure(load)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load.name, err)
		}
		progress("%s, %s: %.1f/s, %.0f µs of CPU each", name, b.name, result.rate(), cpuPerRecord.of(result))
		results = append(results, result)
	}
	return results, nil
}
