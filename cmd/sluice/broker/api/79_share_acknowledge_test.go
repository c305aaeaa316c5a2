package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareAcknowledgeWithARepeatedPartition(t *testing.T) {
	r, c, topic := newShareRig(t)
	r.fill(topic, 0, 1, 100)
	c.openShareSession(topic, 1)
	first := kmsg.ShareAcknowledgeRequestTopicPartition{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}},
	}
	accept := func(epoch int32, partitions ...kmsg.ShareAcknowledgeRequestTopicPartition) int16 {
		return ask[*kmsg.ShareAcknowledgeResponse](c, &kmsg.ShareAcknowledgeRequest{
			GroupID: new("g"), MemberID: new("a"), ShareSessionEpoch: epoch,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topic.ID, Partitions: partitions}},
		}, 2).Topics[0].Partitions[0].ErrorCode
	}
	wantCode(t, "twice", accept(1, first, first), kerr.InvalidRequest)
	c.wantShareStart(t, 0)
	wantCode(t, "once", accept(2, first), nil)
	c.wantShareStart(t, 1)
}
