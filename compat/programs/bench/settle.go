package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func settleCase() benchCase {
	return benchCase{
		"KIP-848 group of 500, 500 partitions", 1, strict, unsynced,
		loadOptions{Kind: "settle", Members: 500, Partitions: 500},
		[]line{
			{what: "seconds to settle", of: func(r loadResult) float64 { return r.Seconds }, format: "%.1f", less: true, goal: 1},
			{what: "broker CPU-s", of: func(r loadResult) float64 { return r.CPU }, format: "%.2f", less: true},
		},
	}
}

// settle starts Members consumers at once and measures the time until each owns an equal part of the partitions.
// The consumers do not fetch, and use the broker's default heartbeat interval.
func settle(o loadOptions) (loadResult, error) {
	var settled atomic.Int64
	s, err := o.begin(&settled)
	if err != nil {
		return loadResult{}, err
	}
	for range o.Members {
		owned := 0 // a client runs one callback at a time
		change := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
			return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
				if owned == o.Partitions/o.Members {
					settled.Add(-1)
				}
				if owned += sign * len(partitions[o.Topic]); owned == o.Partitions/o.Members {
					settled.Add(1)
				}
			}
		}
		cl, err := o.newClient(kgo.ConsumerGroup(o.Topic), kgo.ConsumeTopics(o.Topic), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(),
			kgo.OnPartitionsAssigned(change(1)), kgo.OnPartitionsRevoked(change(-1)), kgo.OnPartitionsLost(change(-1)))
		if err != nil {
			return loadResult{}, err
		}
		defer cl.Close()
		cl.PauseFetchTopics(o.Topic)
	}
	for settled.Load() < int64(o.Members) {
		if time.Since(s.begun) > givenUp {
			return loadResult{}, fmt.Errorf("only %d of %d members settled in %s", settled.Load(), o.Members, givenUp)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return s.end()
}
