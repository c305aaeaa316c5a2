package mirror

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// copyShareGroup copies the start offsets of a share group. The protocol does not expose acknowledgements above them.
func (c *groupCopy) copyShareGroup(ctx context.Context, id string, found *notes) error {
	describe := func() *kmsg.DescribeShareGroupOffsetsRequest {
		return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: id}}}
	}
	remote, err := c.startOffsetsIn(describe().RequestWith(ctx, c.r.source))
	if err != nil {
		return explain(err)
	}
	if len(remote) == 0 {
		return nil
	}
	local, err := c.startOffsetsIn(await(ctx, func(reply func(*kmsg.DescribeShareGroupOffsetsResponse)) {
		c.r.o.Shares.DescribeOffsets(describe(), reply)
	}))
	if err != nil {
		return err
	}
	return c.apply(id, remote, local, found, func(changes map[kafkaproto.TopicPartition]committed) error {
		return c.alterStartOffsets(ctx, id, changes)
	})
}

func (c *groupCopy) startOffsetsIn(resp *kmsg.DescribeShareGroupOffsetsResponse, err error) (map[kafkaproto.TopicPartition]committed, error) {
	if err != nil {
		return nil, err
	}
	var converted kmsg.OffsetFetchResponseGroup
	for _, g := range resp.Groups {
		converted.ErrorCode = g.ErrorCode
		for _, t := range g.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, committed{Partition: p.Partition, Offset: p.StartOffset, LeaderEpoch: -1, ErrorCode: p.ErrorCode})
			}
			converted.Topics = append(converted.Topics, topic)
		}
	}
	return c.offsetsIn(&kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{converted}}, nil)
}

func (c *groupCopy) alterStartOffsets(ctx context.Context, id string, changes map[kafkaproto.TopicPartition]committed) error {
	byTopic := make(map[string][]kmsg.AlterShareGroupOffsetsRequestTopicPartition)
	for tp, o := range changes {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: tp.Partition, StartOffset: o.Offset})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: id}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := await(ctx, func(reply func(*kmsg.AlterShareGroupOffsetsResponse)) { c.r.o.Shares.AlterOffsets(req, reply) })
	if err != nil {
		return err
	}
	code := resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
		}
	}
	return kerr.ErrorForCode(code)
}
