package producers

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// logs has the numbers in each partition of a topic, in the order of their offsets.
type logs [partitions][]int

// readPast reads all topics from their start, until each partition has shown a number of at least mark.
func (s *Topics) readPast(mark int) map[string]logs {
	s.t.Helper()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(s.seeds...), kgo.ConsumeTopics(s.names...))
	site.Must(s.t, err)
	defer consumer.Close()

	var unfinished kadm.TopicsSet
	for _, name := range s.names {
		for p := range int32(partitions) {
			unfinished.Add(name, p)
		}
	}

	ctx, cancel := context.WithTimeout(s.t.Context(), site.Patience)
	defer cancel()
	stored := make(map[string]logs)
	for len(unfinished) > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("failed to read a new record from %v: %v", unfinished.Sorted(), err)
		}

		for r := range fetches.RecordsAll() {
			n, err := strconv.Atoi(string(r.Value))
			if err != nil || string(r.Key) != strconv.Itoa(n%keys) {
				s.t.Fatalf("no producer has written %q=%q, at offset %d of %s-%d", r.Key, r.Value, r.Offset, r.Topic, r.Partition)
			}

			topic := stored[r.Topic]
			topic[r.Partition] = append(topic[r.Partition], n)
			stored[r.Topic] = topic
			if n >= mark {
				unfinished.Delete(r.Topic, r.Partition)
			}
		}
	}
	return stored
}
