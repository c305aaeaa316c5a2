package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// quiet: a group that starts at the end continues in a partition that was empty when it began, and reads no older record of another.
func (s *scenario) quiet(ctx context.Context, protocol string, client Client) error {
	topic := s.topic("quiet-" + protocol)
	produce := func(partition int32, value string) error {
		return client.Produce(ctx, topic, []Record{{Partition: partition, Value: []byte(value)}}, ProduceOptions{})
	}
	if err := client.CreateTopic(ctx, topic, 3); err != nil {
		return err
	}
	if err := produce(1, "old"); err != nil {
		return err
	}

	first, err := client.Join(ctx, topic, topic, false)
	if err != nil {
		return err
	}
	err = eventually(ctx, 10*time.Second, func() error { // The member may not have found the end yet.
		if err := produce(0, "first"); err != nil || len(first.Received()) == 0 {
			return errors.Join(err, errors.New("the group has read nothing"))
		}
		return nil
	})
	if err = errors.Join(err, first.Leave(), produce(2, "meanwhile")); err != nil {
		return err
	}

	second, err := client.Join(ctx, topic, topic, false)
	if err != nil {
		return err
	}
	err = eventually(ctx, 10*time.Second, func() error {
		if got := slices.Concat(first.Received(), second.Received()); !slices.Contains(got, "meanwhile") || slices.Contains(got, "old") {
			return fmt.Errorf("the group has read %q", got)
		}
		return nil
	})
	return errors.Join(err, second.Leave())
}
