package operations

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// leaders returns the partitions of a topic by their leaders.
func (s *rig) leaders(c *kgo.Client, topic string) (map[int32][]int32, error) {
	topics, err := kadm.NewClient(c).ListTopics(s.T.Context(), topic)
	led := make(map[int32][]int32)
	for _, p := range topics[topic].Partitions.Sorted() {
		led[p.Leader] = append(led[p.Leader], p.Partition)
	}
	return led, err
}

// awaitSpread waits until brokers 1 to n each lead their share of the topics' 6 partitions, give or take one.
func (s *rig) awaitSpread(n int32, topics ...string) {
	s.T.Helper()
	c := s.Connect(kgo.MetadataMinAge(10 * time.Millisecond))
	s.Eventually(func() error {
		for _, topic := range topics {
			led, err := s.leaders(c, topic)
			if err != nil {
				return err
			}
			if len(led) != int(n) {
				return fmt.Errorf("the leaders of %s are %v, want them on %d brokers", topic, led, n)
			}
			for id := int32(1); id <= n; id++ {
				if off := float64(len(led[id])) - 6/float64(n); off < -1 || off > 1 {
					return fmt.Errorf("the leaders of %s are %v", topic, led)
				}
			}
		}
		return nil
	})
}

func TestEveryTopicStaysSpread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		topics := []string{"audit", "billing", "clicks"}
		s := emptySite(t, 3)
		s.Healthy()
		s.Sluice("topic create -p 6 -r 3 " + strings.Join(topics, " "))
		s.Produce("audit", 0, 100)

		s.Sluice("config set broker 3 sluice.broker.drain=true")
		s.awaitSpread(2, topics...)
		s.Sluice("cluster undrain 3")
		s.awaitSpread(3, topics...)

		s.addBroker()
		s.awaitSpread(4, topics...)
		s.Await("^no reassignments:\n  replicas, bytes and leaders are balanced\n\n", "cluster rebalance --dry-run")
		s.countsRecords("audit", 100)
	})
}

// reread has a consumer read the first record of each of some partitions ten times a second, until the test ends.
func (s *rig) reread(topic string, partitions []int32) {
	ctx, cancel := context.WithCancel(s.T.Context())
	var readers sync.WaitGroup
	s.T.Cleanup(func() {
		cancel()
		readers.Wait()
	})

	for _, p := range partitions {
		start := map[string]map[int32]kgo.Offset{topic: {p: kgo.NewOffset().At(0)}}
		c := s.Connect(kgo.ConsumePartitions(start), kgo.FetchMaxWait(50*time.Millisecond), kgo.MetadataMinAge(time.Second))
		readers.Go(func() {
			for ctx.Err() == nil {
				c.PollFetches(ctx)
				time.Sleep(100 * time.Millisecond)
				c.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {p: {Epoch: -1, Offset: 0}}})
			}
		})
	}
}

type trafficPlan struct {
	Moves []struct {
		Topic     string
		Partition int32
		To        []int32
		Why       string
	}
	Held    []string
	Traffic []struct {
		Now, Then struct {
			Served int64 `json:"served_bytes_per_second"`
		}
	}
}

// The controller makes the move that a dry run shows, and the dry run shows none before the rates have lasted.
func TestTrafficMovesLeaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const dryRun = "cluster rebalance --dry-run"
		s := emptySite(t, 3, "sluice.balancer.traffic.window.ms=30000")
		s.Healthy()
		s.Sluice("config set broker " + noBalancer)
		s.Sluice("topic create -p 6 -r 3 busy idle")
		s.awaitSpread(3, "busy", "idle")

		c := s.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.MetadataMinAge(10*time.Millisecond))
		led, err := s.leaders(c, "busy")
		s.Must(err)
		for i, p := range led[1] {
			value := []byte(strings.Repeat(rand.Text(), 26_000-4000*i))
			s.Must(c.ProduceSync(t.Context(), &kgo.Record{Topic: "busy", Partition: p, Value: value}).FirstErr())
		}

		s.reread("busy", led[1])
		time.Sleep(20 * time.Second) // Polling all the while would cost more CPU than the traffic.
		s.Await(`(?s)broker 1 serves .*only a difference in the sustained rates.*SERVES NOW`, dryRun)
		time.Sleep(25 * time.Second)
		s.Await(`broker 1 serves \S+ MiB/s, the mean is \S+ MiB/s\n`, dryRun)
		plan := site.JSON[trafficPlan](s.Site, dryRun)
		if first := plan.Traffic[0]; len(plan.Moves) == 0 || first.Then.Served > first.Now.Served*2/3 {
			t.Fatalf("the plan is %+v", plan)
		}

		s.Sluice("config set broker --unset sluice.balancer.enable")
		s.Eventually(func() error {
			now, err := s.leaders(c, "busy")
			if err != nil {
				return err
			}
			if slices.Contains(now[1], led[1][0]) == slices.Contains(now[1], led[1][1]) {
				return fmt.Errorf("the leaders are %v", now)
			}

			m := plan.Moves[0]
			if !slices.Contains(now[m.To[0]], m.Partition) {
				return fmt.Errorf("the leaders are %v, but the dry run had %+v", now, m)
			}
			return nil
		})
	})
}
