package chaos

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// comparedRecords is how many records compareReplicas reads before the end of a partition: more than two segments.
const comparedRecords = 10_000

// compareReplicas reads a broker's replicas of the lasting topic, which the clients see only while it leads them. The error
// means that a replica cannot be read yet. A record that differs from another replica's fails the test.
func (w *world) compareReplicas(ctx context.Context, broker int32) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)

	topics, topicsErr := admin.ListTopics(ctx, lasting)
	ends, endsErr := admin.ListEndOffsets(ctx, lasting)
	if err := errors.Join(topicsErr, endsErr, topics.Error(), ends.Error()); err != nil {
		return err
	}

	for _, p := range topics[lasting].Partitions {
		at := slices.Index(p.Replicas, broker)
		if at < 0 {
			continue
		}
		other := p.Replicas[(at+1)%len(p.Replicas)]
		end := ends[lasting][p.Partition]

		got, gotErr := readReplica(ctx, client.Broker(int(broker)), topics[lasting].ID, 0, end)
		want, wantErr := readReplica(ctx, client.Broker(int(other)), topics[lasting].ID, 0, end)
		if err := errors.Join(gotErr, wantErr); err != nil {
			return err
		}
		same := func(a, b *kgo.Record) bool { return a.Offset == b.Offset && bytes.Equal(a.Value, b.Value) }
		if !slices.EqualFunc(got, want, same) {
			w.t.Errorf("%s-%d differs between the %d records of broker %d and the %d of broker %d",
				lasting, p.Partition, len(got), broker, len(want), other)
		}
	}
	return nil
}

// readReplica returns a broker's records from start on, but at most comparedRecords, before an offset.
func readReplica(ctx context.Context, broker *kgo.Broker, id kadm.TopicID, start int64, end kadm.ListedOffset) ([]*kgo.Record, error) {
	var records []*kgo.Record
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition = end.Partition
	from.PartitionMaxBytes = 1 << 20
	from.FetchOffset = max(start, end.Offset-comparedRecords)

	for from.FetchOffset < end.Offset {
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes = 1
		req.MaxWaitMillis = 500
		req.Topics = []kmsg.FetchRequestTopic{{Topic: end.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil || len(resp.Topics) == 0 {
			return nil, cmp.Or(err, errors.New("the response lacks the topic"))
		}

		options := kgo.ProcessFetchPartitionOpts{Offset: from.FetchOffset, Topic: end.Topic, Partition: end.Partition}
		got, next := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil {
			return nil, fmt.Errorf("read %s-%d at offset %d: %w", end.Topic, end.Partition, from.FetchOffset, got.Err)
		}
		records = append(records, got.Records...)
		from.FetchOffset = next
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Offset >= end.Offset }), nil
}
