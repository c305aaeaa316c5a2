package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) joinShareGroup(group string) *kmsg.ShareGroupHeartbeatResponse {
	c.joinStreams("streams", "a") // waits for the coordinator
	return ask[*kmsg.ShareGroupHeartbeatResponse](c, &kmsg.ShareGroupHeartbeatRequest{
		GroupID: group, MemberID: "a", SubscribedTopicNames: []string{"in"},
	}, 1)
}

func TestShareGroupHeartbeatAssignsOnJoin(t *testing.T) {
	c := newStreamsRig(t).dial()
	wantCode(t, "the ID of a streams group", c.joinShareGroup("streams").ErrorCode, kerr.GroupIDNotFound)
	if a := c.joinShareGroup("g").Assignment; a == nil || len(a.TopicPartitions) != 1 || len(a.TopicPartitions[0].Partitions) != 2 {
		t.Errorf("assignment %+v, want both partitions", a)
	}
}
