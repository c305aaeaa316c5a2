package groupstore

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// commitByName is a version of OffsetCommit that has topic names.
const commitByName = 8

// Position is a committed offset, or the start offset of a share group.
type Position struct {
	kafkaproto.TopicPartition
	Offset   int64
	Metadata string
	// Doubted makes a committed offset block acked retention until a seek or a proven commit. It needs feature level 9.
	Doubted bool
	// IsStart makes a committed offset follow the log start until a member has the partition.
	IsStart bool
}

// Commit stores the offsets of a group without members. With mirrored, the records say that a mirror copied them.
func Commit(ctx context.Context, groups *group.Service, id string, all []Position, mirrored bool) error {
	return commit(ctx, id, all, func(req *kmsg.OffsetCommitRequest, reply func(*kmsg.OffsetCommitResponse)) {
		groups.CommitMirrored(req, mirrored, reply)
	})
}

// Add stores offsets in a topic that is being restored. The group may have members.
func Add(ctx context.Context, groups *group.Service, id string, all []Position) error {
	return commit(ctx, id, all, groups.CommitRestored)
}

func commit(ctx context.Context, id string, all []Position, send func(*kmsg.OffsetCommitRequest, func(*kmsg.OffsetCommitResponse))) error {
	req := &kmsg.OffsetCommitRequest{Version: commitByName, Group: id}
	for _, p := range all {
		epoch := kafkaproto.NoEpoch
		if p.Doubted {
			epoch = history.Doubted
		} else if p.IsStart {
			epoch = group.StartEpoch
		}
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: p.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: int32(epoch), Metadata: &p.Metadata},
		}})
	}
	resp, err := Await(ctx, func(reply func(*kmsg.OffsetCommitResponse)) { send(req, reply) })
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = cmp.Or(err, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
	}
	return err
}

// SetStarts stores the start offsets of a share group without members.
func SetStarts(ctx context.Context, shares *share.Service, id string, all []Position) error {
	byTopic := make(map[string][]kmsg.AlterShareGroupOffsetsRequestTopicPartition)
	for _, p := range all {
		byTopic[p.Topic] = append(byTopic[p.Topic], kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p.Partition, StartOffset: p.Offset})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: id}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := Await(ctx, func(reply func(*kmsg.AlterShareGroupOffsetsResponse)) { shares.AlterMirrored(req, reply) })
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

// Await is task.Await for a coordinator's request, whose response has the error.
func Await[T any](ctx context.Context, start func(reply func(T))) (T, error) {
	return task.Await(ctx, func(done func(T, error)) { start(func(resp T) { done(resp, nil) }) })
}
