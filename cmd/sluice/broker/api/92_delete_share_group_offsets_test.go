package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDeleteShareGroupOffsetsKeepsOtherTopics(t *testing.T) {
	_, c, _ := newShareRig(t)
	remove := func(topic string) int16 {
		return ask[*kmsg.DeleteShareGroupOffsetsResponse](c, &kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
		}, 0).Topics[0].ErrorCode
	}
	wantCode(t, "unknown topic", remove("missing"), kerr.UnknownTopicOrPartition)
	wantCode(t, "topic without offsets", remove("in"), kerr.UnknownTopicOrPartition)
	c.wantShareStart(t, 0)
	wantCode(t, "topic with offsets", remove("jobs"), nil)
	c.wantShareStart(t, -1)
}
