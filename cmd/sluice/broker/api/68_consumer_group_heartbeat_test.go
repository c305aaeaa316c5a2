package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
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

func TestRow58ConsumerGroupHeartbeat(t *testing.T) {
	c := newStreamsRig(t).dial()
	c.joinStreams("streams", "a") // waits for the coordinator
	send := func(member string, change func(*kmsg.ConsumerGroupHeartbeatRequest)) *kmsg.ConsumerGroupHeartbeatResponse {
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: member, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"in"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		change(req)
		return ask[*kmsg.ConsumerGroupHeartbeatResponse](c, req, 1)
	}
	type request = kmsg.ConsumerGroupHeartbeatRequest
	static := func(r *request) { r.InstanceID = new("instance") }
	joined := send("a", static)
	if wantCode(t, "join", joined.ErrorCode, nil); joined.MemberEpoch < 1 {
		t.Fatalf("joined with epoch %d", joined.MemberEpoch)
	}
	wantCode(t, "instance in use", send("b", static).ErrorCode, kerr.UnreleasedInstanceID)
	wantCode(t, "no subscription", send("b", func(r *request) { r.SubscribedTopicNames = nil }).ErrorCode, kerr.InvalidRequest)
	wantCode(t, "bad regex", send("b", func(r *request) { r.SubscribedTopicRegex = new("(") }).ErrorCode, kerr.InvalidRegularExpression)
	wantCode(t, "unknown assignor", send("b", func(r *request) { r.ServerAssignor = new("none") }).ErrorCode, kerr.UnsupportedAssignor)
	wantCode(t, "wrong epoch", send("a", func(r *request) { r.MemberEpoch = joined.MemberEpoch + 5 }).ErrorCode, kerr.FencedMemberEpoch)
	if left := send("a", func(r *request) { static(r); r.MemberEpoch = -2 }); left.ErrorCode != 0 || left.MemberEpoch != -2 {
		t.Errorf("static leave: %+v", left)
	}
}
