package producers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	partitions = 6
	// replicas is what a topic with no setting must get, and the size of the cluster.
	replicas = 3
	// requestTimeout ends one attempt of a wait.
	requestTimeout = 10 * time.Second
)

// Topics are the topics of a Load, one for each client.
type Topics struct {
	t      testing.TB
	seeds  []string
	names  []string
	client *kgo.Client
	admin  *kadm.Client
}

func createTopics(t testing.TB, seeds, names []string) *Topics {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(50*time.Millisecond))
	site.Must(t, err)
	t.Cleanup(client.Close)
	s := &Topics{t: t, seeds: seeds, names: names, client: client, admin: kadm.NewClient(client)}

	s.eventually(func(ctx context.Context) error {
		m, err := site.Metadata(ctx, client)
		if err == nil && len(m.Brokers) < replicas {
			return fmt.Errorf("only %d brokers have started", len(m.Brokers))
		}
		return err
	})
	created, err := s.admin.CreateTopics(t.Context(), partitions, -1, nil, names...)
	site.Must(t, errors.Join(err, created.Error()))
	s.Settle()
	return s
}

func (s *Topics) eventually(try func(context.Context) error) {
	s.t.Helper()
	site.Eventually(s.t, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), requestTimeout)
		defer cancel()
		return try(ctx)
	})
}

// Settle waits until each broker reports that all replicas are in sync, and that the preferred ones lead. It requests their
// election, which Kafka would otherwise delay for minutes.
func (s *Topics) Settle() {
	s.t.Helper()
	s.await(nil)
}

// MoveLeaders gives every partition another leader by a preferred election, and settles.
func (s *Topics) MoveLeaders() {
	s.t.Helper()
	var orders kadm.AlterPartitionAssignmentsReq
	for _, topic := range s.await(nil) {
		for _, p := range topic.Partitions {
			orders.Assign(*topic.Topic, p.Partition, successors(p.Replicas))
		}
	}

	altered, err := s.admin.AlterPartitionAssignments(s.t.Context(), orders)
	site.Must(s.t, errors.Join(err, altered.Error()))
	s.await(orders)
}

// successors replaces each broker with the next one. That keeps the leaders as even as they were, so a balancer has no reason
// to undo the move.
func successors(brokers []int32) (next []int32) {
	ring := slices.Sorted(slices.Values(brokers))
	for _, id := range brokers {
		next = append(next, ring[(slices.Index(ring, id)+1)%len(ring)])
	}
	return next
}

// await is Settle that also waits for these orders of replicas. It returns the topics as the last broker has reported them.
func (s *Topics) await(orders kadm.AlterPartitionAssignmentsReq) (topics []kmsg.MetadataResponseTopic) {
	s.t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range s.names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	s.eventually(func(ctx context.Context) error {
		for _, broker := range s.client.SeedBrokers() {
			resp, err := req.RequestWith(ctx, broker)
			if err != nil {
				return err
			}
			topics = resp.Topics
			if err := s.check(ctx, topics, orders); err != nil {
				return err
			}
		}
		return nil
	})
	return topics
}

// check returns an error unless all partitions have settled. It requests an election once only the leaders are wrong.
func (s *Topics) check(ctx context.Context, topics []kmsg.MetadataResponseTopic, orders kadm.AlterPartitionAssignmentsReq) error {
	var misled kadm.TopicsSet
	for _, topic := range topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return fmt.Errorf("%s: %w", *topic.Topic, err)
		}
		if len(topic.Partitions) != partitions {
			return fmt.Errorf("%s has only %d partitions", *topic.Topic, len(topic.Partitions))
		}
		for _, p := range topic.Partitions {
			if len(p.ISR) != replicas {
				return fmt.Errorf("%s-%d has only %v in sync", *topic.Topic, p.Partition, p.ISR)
			}
			if order, moves := orders[*topic.Topic][p.Partition]; moves && !slices.Equal(p.Replicas, order) {
				return fmt.Errorf("%s-%d has the replicas %v, want %v", *topic.Topic, p.Partition, p.Replicas, order)
			}
			if p.Leader != p.Replicas[0] {
				misled.Add(*topic.Topic, p.Partition)
			}
		}
	}
	if len(misled) == 0 {
		return nil
	}

	_, err := s.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, misled)
	return errors.Join(err, fmt.Errorf("these partitions lack their preferred leaders: %v", misled.Sorted()))
}
