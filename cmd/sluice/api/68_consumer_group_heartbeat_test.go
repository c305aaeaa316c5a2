package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestGroupAssignmentInterval changes the interval while an assignment is delayed.
//
// Dynamic settings: group.consumer.assignment.interval.ms, group.share.assignment.interval.ms.
func TestGroupAssignmentInterval(t *testing.T) {
	c := newStreamsRig(t).dial()
	c.joinStreams("streams", "a") // waits for the coordinator
	for protocol, join := range map[string]func(member string) int32{
		"consumer": func(member string) int32 {
			return ask[*kmsg.ConsumerGroupHeartbeatResponse](c, &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "consumer", MemberID: member, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}, 1).MemberEpoch
		},
		"share": func(member string) int32 {
			return ask[*kmsg.ShareGroupHeartbeatResponse](c, &kmsg.ShareGroupHeartbeatRequest{
				GroupID: "share", MemberID: member, SubscribedTopicNames: []string{"t"},
			}, 1).MemberEpoch
		},
	} {
		first, key := join("a"), "group."+protocol+".assignment.interval.ms"
		for i, interval := range []string{"15000", "0"} {
			wantCode(t, key, c.alter(2, false, kmsg.ConfigResourceTypeBroker, "", key, interval).ErrorCode, nil)
			if epoch := join("b"); epoch != first+int32(i) {
				t.Errorf("%s=%s: epoch %d after %d", key, interval, epoch, first)
			}
		}
	}
}
