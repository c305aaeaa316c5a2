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
