package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/controller/config"
)

// scatterAndFill leaves each partition of the load's topic one replica, on the brokers in turn, and writes the load.
func (r *overloadRun) scatterAndFill(ctx context.Context) error {
	inTurn := func(partition int32) int32 { return 1 + partition%int32(r.brokers) }
	if err := r.reassign(ctx, inTurn); err != nil {
		return err
	}

	err := r.awaitReplicas(func(p kadm.PartitionDetail) bool { return len(p.Replicas) == 1 })
	if err != nil {
		return err
	}

	if err := r.write(ctx); err != nil {
		return err
	}
	syscall.Sync()
	return nil
}

// gather moves the load's topic from all other brokers to the last one. On Sluice they are drained, so the balancer
// chooses how many send at once. Kafka gets one reassignment, without a throttle.
func (r *overloadRun) gather(ctx context.Context) (err error) {
	began := time.Now()
	receiver := int32(r.brokers)
	if r.system.name == "Kafka" {
		err = r.reassign(ctx, func(int32) int32 { return receiver })
	} else {
		err = r.alterSenders(ctx, kadm.AlterConfig{Op: kadm.SetConfig, Name: config.DrainKey, Value: new("true")})
		defer func() {
			err = errors.Join(err, r.alterSenders(ctx, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: config.DrainKey}))
		}()
	}
	if err != nil {
		return err
	}

	err = r.awaitReplicas(func(p kadm.PartitionDetail) bool { return slices.Equal(p.Replicas, []int32{receiver}) })

	r.setRate(began)
	r.result.megabytesPerSecond *= float64(r.brokers-1) / float64(r.brokers) // The receiver had its share already.
	return err
}

func (r *overloadRun) alterSenders(ctx context.Context, change kadm.AlterConfig) error {
	for sender := int32(1); sender < int32(r.brokers); sender++ {
		results, err := r.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change}, sender)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		if err != nil {
			return fmt.Errorf("change %s of broker %d: %w", change.Name, sender, err)
		}
	}
	return nil
}

// reassign gives each partition of the load's topic a single replica.
func (r *overloadRun) reassign(ctx context.Context, brokerOf func(partition int32) int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	for partition := range int32(r.partitions) {
		req.Assign(r.topic, partition, []int32{brokerOf(partition)})
	}

	results, err := r.admin.AlterPartitionAssignments(ctx, req)
	return errors.Join(err, results.Error())
}

func (r *overloadRun) awaitReplicas(placed func(kadm.PartitionDetail) bool) error {
	return r.system.poll("the reassignment of "+r.topic, func(ctx context.Context, admin *kadm.Client) (bool, error) {
		topics, err := admin.ListTopics(ctx, r.topic)
		partitions := topics[r.topic].Partitions.Sorted()
		pending := slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return !placed(p) })
		return len(partitions) == r.partitions && !pending, err
	})
}
