package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareCases() []benchCase {
	var all []benchCase
	for _, shape := range []struct{ members, partitions int }{{1, 1}, {16, 4}} {
		for _, ours := range []mode{strict, relaxed} {
			all = append(all, benchCase{
				fmt.Sprintf("share group of %d, 1 KiB, %d partitions", shape.members, shape.partitions), 1, ours, unsynced,
				loadOptions{
					Kind: "share", Members: shape.members, Partitions: shape.partitions, Size: 1024, Records: 1_500_000,
					BatchBytes: 64 << 10, Linger: 5 * time.Millisecond, Warm: 12 * time.Second, Spell: 8 * time.Second,
				},
				[]line{rate.atLeast(2), cpu.atMost(0.5)},
			})
		}
	}
	return all
}

// configureGroup sets a key of the group that has the topic's name.
func (o loadOptions) configureGroup(key, value string) error {
	cl, err := o.newClient()
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: o.Topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	resp, err := req.RequestWith(context.Background(), cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// shareConsumer joins the group that has the topic's name. It calls fail if the broker rejects an acknowledgement.
func (o loadOptions) shareConsumer(fail func(error), opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append(opts, kgo.ShareGroup(o.Topic), kgo.ConsumeTopics(o.Topic), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if err := results.Error(); err != nil {
			fail(fmt.Errorf("acknowledge: %w", err))
		}
	}))
	return o.newClient(opts...)
}

// consumeShared measures how fast Members consumers accept a backlog of Records, for at most Spell. The measurement
// starts after Warm, in which the members get their assignments. It excludes the last acknowledgements, which wait
// for a long poll of the drained topic, but the run fails if the broker rejects any.
func consumeShared(o loadOptions) (loadResult, error) {
	if err := o.configureGroup("share.auto.offset.reset", "earliest"); err != nil {
		return loadResult{}, err
	}
	if _, err := fill(o); err != nil {
		return loadResult{}, err
	}
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	members := make([]*kgo.Client, o.Members)
	for i := range members {
		cl, err := o.shareConsumer(fail)
		if err != nil {
			return loadResult{}, err
		}
		defer cl.Close()
		members[i] = cl
	}
	time.Sleep(o.Warm)
	var accepted atomic.Int64
	s, err := o.begin(&accepted)
	if err != nil {
		return loadResult{}, err
	}
	polling, drained := context.WithTimeout(ctx, o.Spell)
	defer drained()
	var running sync.WaitGroup
	for _, cl := range members {
		running.Go(func() {
			for polling.Err() == nil {
				fetches := cl.PollFetches(polling)
				if err := fetches.Err(); err != nil && polling.Err() == nil {
					fail(err)
				}
				cl.MarkAcks(kgo.AckAccept)
				if accepted.Add(int64(fetches.NumRecords())) >= o.Records {
					drained()
				}
			}
			if err := cl.FlushAcks(ctx); err != nil {
				fail(err)
			}
		})
	}
	<-polling.Done()
	r, err := s.end()
	running.Wait()
	return r, errors.Join(err, context.Cause(ctx))
}
