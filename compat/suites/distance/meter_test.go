//go:build synctests

package distance

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	// localTime is allowed for the requests of a client, which take 2 ms each. It is less than the shortest round trip.
	localTime = 28 * time.Millisecond
	// firstElection is allowed for each topic that an operation creates. If the preferred leader asks for votes before the
	// followers have opened the partition, it asks again after two ticks, 200 ms. A request that waits for it looks every 50 ms.
	firstElection = 250 * time.Millisecond
	// quiescentAfter is long enough for an idle Raft group to become quiescent.
	quiescentAfter = 10 * time.Second
)

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	features := map[string]func(*meter){
		"records": (*meter).records, "groups": (*meter).groups, "lookups": (*meter).lookups,
		"schemas": (*meter).schemas, "queues": (*meter).queues,
	}
	for name, measure := range features {
		for _, roundTrip := range []time.Duration{30 * time.Millisecond, 150 * time.Millisecond} {
			t.Run(fmt.Sprint(name, "/", roundTrip), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { measure(newMeter(t, roundTrip)) })
			})
		}
	}
}

// meter is three brokers that are equally far apart. Each coordinator has one partition, so an operation that is repeated
// on each broker meets its coordinator both locally and at a distance.
type meter struct {
	*site.Site
	ctx       context.Context
	roundTrip time.Duration
}

func newMeter(t *testing.T, roundTrip time.Duration) *meter {
	bubble.SetDistances(bubble.Distances{Brokers: roundTrip})
	s := site.StartWithRegistry(t, 3, "sluice.balancer.enable=false", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
	s.ClientOpts = []kgo.Opt{kgo.MetadataMinAge(5 * time.Second), kgo.ProducerLinger(0), kgo.DisableClientMetrics()}
	s.Healthy()

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	return &meter{Site: s, ctx: ctx, roundTrip: roundTrip}
}

// within fails the test if an operation fails, or takes more than a number of round trips.
func (m *meter) within(roundTrips float64, what string, operation func() error) {
	m.T.Helper()
	m.withinAnd(roundTrips, 0, what, operation)
}

// withinAnd is within for an operation that can also meet fixed pauses.
func (m *meter) withinAnd(roundTrips float64, pauses time.Duration, what string, operation func() error) {
	m.T.Helper()
	began := time.Now()
	if err := operation(); err != nil {
		m.T.Fatalf("%s: %v", what, err)
	}

	took := time.Since(began)
	report := fmt.Sprintf("%s: %v, or %.1f round trips", what, took, float64(took)/float64(m.roundTrip))
	if took > time.Duration(roundTrips*float64(m.roundTrip))+pauses+localTime {
		m.T.Errorf("%s; want at most %v and %v", report, roundTrips, pauses+localTime)
	} else {
		m.T.Log(report)
	}
}

// onEachBroker creates three topics with one partition, and has another broker lead each.
func (m *meter) onEachBroker(create, flags string) (topics []string) {
	for id := range len(m.Brokers) {
		topic := fmt.Sprint("on", id+1)
		m.Sluice(fmt.Sprintf("%s %s -p 1 -r 3 %s", create, topic, flags))
		topics = append(topics, topic)
	}
	m.Healthy()

	for id, topic := range topics {
		m.Sluice(fmt.Sprintf("partition leader %s/0 %d", topic, id+1))
	}
	m.Healthy()
	return topics
}

// producer returns a function that writes a record, through a client that already has its id and its connections.
func (m *meter) producer(topic string, first []byte) func(value []byte) error {
	client := m.Connect(kgo.DefaultProduceTopic(topic))
	produce := func(value []byte) error {
		return client.ProduceSync(m.ctx, &kgo.Record{Key: value, Value: value}).FirstErr()
	}
	m.Must(produce(first))
	return produce
}

// receive polls until a value arrives.
func (m *meter) receive(client *kgo.Client, value string) (*kgo.Record, error) {
	for {
		fetches := client.PollFetches(m.ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			if string(r.Value) == value {
				return r, nil
			}
		}
	}
}

// arrives is receive as an operation.
func (m *meter) arrives(client *kgo.Client, value string) error {
	_, err := m.receive(client, value)
	return err
}
