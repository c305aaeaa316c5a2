package sluicetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const pollInterval = 5 * time.Millisecond

// createTopics returns when all brokers report the same elected leaders.
func (c *Cluster) createTopics(topics map[string]int32) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	client := c.Client()
	defer client.Close()
	for name, partitions := range topics {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, name)
		c.check("create topic "+name, err)
	}
	for name := range topics {
		for err := checkLeaders(ctx, client, name); err != nil; err = checkLeaders(ctx, client, name) {
			select {
			case <-ctx.Done():
				c.check("wait for the leaders of topic "+name, err)
			case <-time.After(pollInterval):
			}
		}
	}
}

func checkLeaders(ctx context.Context, client *kgo.Client, topic string) error {
	var agreed []int32
	for i, b := range client.SeedBrokers() {
		leaders, err := leadersAt(ctx, b, topic)
		if err != nil {
			return fmt.Errorf("broker %d: %w", i+1, err)
		}
		if i > 0 && !slices.Equal(leaders, agreed) {
			return fmt.Errorf("broker %d reports the leaders %v, but broker 1 reports %v", i+1, leaders, agreed)
		}
		agreed = leaders
	}
	return nil
}

func leadersAt(ctx context.Context, b *kgo.Broker, topic string) (leaders []int32, err error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			// During an election a broker can name the likely winner, with an empty ISR.
			if p.ErrorCode != 0 || !slices.Contains(p.ISR, p.Leader) {
				return nil, fmt.Errorf("partition %d has no leader", p.Partition)
			}
			leaders = append(leaders, p.Leader)
		}
	}
	return leaders, nil
}
