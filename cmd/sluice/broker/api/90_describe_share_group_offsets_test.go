package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) shareOffsets(partitions ...int32) []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	return ask[*kmsg.DescribeShareGroupOffsetsResponse](c, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
			GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "jobs", Partitions: partitions}},
		}},
	}, 1).Groups[0].Topics[0].Partitions
}

func (c *client) wantShareStart(t *testing.T, want int64) {
	t.Helper()
	if got := c.shareOffsets(0)[0]; got.StartOffset != want {
		t.Errorf("start offset %d (%v), want %d", got.StartOffset, kerr.ErrorForCode(got.ErrorCode), want)
	}
}

func TestDescribeShareGroupOffsetsListsAPartitionOnce(t *testing.T) {
	r, c, topic := newShareRig(t)
	r.fill(topic, 0, 3, 100)
	if got := c.shareOffsets(0, 0, 0); len(got) != 1 || got[0].Lag != 3 {
		t.Errorf("got %+v, want one partition with a lag of 3", got)
	}
}
