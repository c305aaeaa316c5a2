package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var policies = map[string]kgo.Offset{
	"earliest": kgo.NewOffset().AtStart(),
	"latest":   kgo.NewOffset().AtEnd(),
	"none":     kgo.NewOffset().AtCommitted(),
}

func withFranz(ctx context.Context, r reader) error {
	if r.mode == "monitor" {
		return monitorWithFranz(ctx, r)
	}

	opts := []kgo.Opt{
		kgo.SeedBrokers(r.brokers...), kgo.ConsumerGroup(r.group), kgo.ConsumeTopics(strings.Split(r.topics, ",")...),
		kgo.ConsumeResetOffset(policies[r.policy]), kgo.DisableAutoCommit(), kgo.MetadataMinAge(refresh), kgo.MetadataMaxAge(refresh),
	}
	if r.hasPattern() {
		opts = append(opts, kgo.ConsumeRegex())
	}
	if r.protocol == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()

	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}

		r.check(fetches.Err())
		if r.mode == "commit" {
			r.check(client.CommitRecords(context.WithoutCancel(ctx), fetches.Records()...))
		}
		fetches.EachRecord(func(record *kgo.Record) { r.record(string(record.Value)) })
	}
}

func monitorWithFranz(ctx context.Context, r reader) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(r.brokers...))
	if err != nil {
		return err
	}
	defer admin.Close()

	offsets, err := admin.FetchOffsetsForTopics(ctx, r.group, r.topics)
	offsets.Each(func(o kadm.OffsetResponse) { r.record(fmt.Sprint(o.At)) })
	return err
}
