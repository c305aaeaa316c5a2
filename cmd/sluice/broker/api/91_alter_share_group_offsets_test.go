package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) seekShareGroup(offset int64) *kmsg.AlterShareGroupOffsetsResponse {
	return ask[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
		}},
	}, 0)
}

func TestRejectedAlterShareGroupOffsetsChangesNothing(t *testing.T) {
	_, c, _ := newShareRig(t)
	for _, offset := range []int64{-1, 1 << 62} {
		wantCode(t, "offset out of range", c.seekShareGroup(offset).Topics[0].Partitions[0].ErrorCode, kerr.InvalidRequest)
	}
	c.joinShareGroup("g")
	wantCode(t, "with a member", c.seekShareGroup(5).ErrorCode, kerr.NonEmptyGroup)
	c.wantShareStart(t, 0)
}

func TestAlterShareGroupOffsetsOfUnknownTopicCreatesNoGroup(t *testing.T) {
	_, c, _ := newShareRig(t)
	resp := ask[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: "new", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "mistyped", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
			{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 7}}},
		},
	}, 0)
	wantCode(t, "request", resp.ErrorCode, nil)
	for i := range 2 {
		wantCode(t, resp.Topics[i].Topic, resp.Topics[i].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition)
	}
	described := ask[*kmsg.ShareGroupDescribeResponse](c, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"new"}}, 1)
	wantCode(t, "describe", described.Groups[0].ErrorCode, kerr.GroupIDNotFound)
}
