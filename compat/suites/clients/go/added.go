package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// grower is a client that can add partitions.
type grower interface {
	Grow(ctx context.Context, topic string, partitions int) error
	// FromEnd returns a client for each group protocol, whose members start at the end without a committed offset.
	FromEnd() map[string]Client
}

func (f *franz) Grow(ctx context.Context, topic string, partitions int) error {
	resp, err := f.admin.UpdatePartitions(ctx, partitions, topic)
	return errors.Join(err, resp.Error())
}

func (f *franz) FromEnd() map[string]Client {
	classic, consumer := *f, *f
	classic.member = []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}
	consumer.member = append(slices.Clone(classic.member), kgo.ServerSideBalancer())
	return map[string]Client{"classic": &classic, "consumer": &consumer}
}

func (s *saramaClient) Grow(_ context.Context, topic string, partitions int) error {
	return s.admin.CreatePartitions(topic, int32(partitions), nil, false)
}

func (s *saramaClient) FromEnd() map[string]Client {
	classic := *s
	classic.fromEnd = true
	return map[string]Client{"classic": &classic}
}

// added: a stopped group that starts at the end reads the partitions that were added meanwhile, and no earlier record.
func (s *scenario) added(ctx context.Context, protocol string, client Client) error {
	topic := s.topic("added-" + protocol)
	if err := client.CreateTopic(ctx, topic, 2); err != nil {
		return err
	}
	if err := client.Produce(ctx, topic, []Record{{Partition: 1, Value: []byte("old")}}, ProduceOptions{}); err != nil {
		return err
	}

	first, err := client.Join(ctx, topic, topic, false)
	if err != nil {
		return err
	}
	err = eventually(ctx, 10*time.Second, func() error { // The member may not have found the end yet.
		return errors.Join(client.Produce(ctx, topic, []Record{{Value: []byte("first")}}, ProduceOptions{}), received(1, first)())
	})
	if err = errors.Join(err, first.Leave(), client.(grower).Grow(ctx, topic, 4)); err != nil {
		return err
	}

	added := []Record{{Partition: 2, Value: []byte("2")}, {Partition: 3, Value: []byte("3")}}
	if err := eventually(ctx, 10*time.Second, func() error { return client.Produce(ctx, topic, added, ProduceOptions{}) }); err != nil {
		return err
	}

	second, err := client.Join(ctx, topic, topic, false)
	if err != nil {
		return err
	}
	err = eventually(ctx, 10*time.Second, func() error {
		if got := second.Received(); !slices.Contains(got, "2") || !slices.Contains(got, "3") || slices.Contains(got, "old") {
			return fmt.Errorf("the group has read %q", got)
		}
		return nil
	})
	return errors.Join(err, second.Leave())
}
