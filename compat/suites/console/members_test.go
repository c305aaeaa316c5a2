package console

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestRemoveMembersInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		c.Sluice("group seek g --topic t --to start")
		app := c.Connect(kgo.ClientID("<i>app"))
		heartbeat := func(member string) {
			req := &kmsg.ConsumerGroupHeartbeatRequest{
				Group: "g", MemberID: member, RebalanceTimeoutMillis: 60_000,
				SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}
			c.Poll("a heartbeat", func() bool {
				resp, err := req.RequestWith(t.Context(), app)
				return err == nil && resp.ErrorCode == 0
			})
		}
		heartbeat("dead")
		heartbeat("paused")
		s.get("/groups/detail?name=g").want(200).lacks("Remove silent members")
		s.get("/groups/remove-members?name=g").want(409, "o member is silent")
		time.Sleep(25 * time.Second)

		page := s.get("/groups/detail?name=g").want(200, "Member <i>app@", "remove-members g --silent", "silent for 25s")
		s.post("/groups/seek?name=g", "to=end").want(409, "2 silent members", "Remove silent members").lacks("active member")
		stale := page.follow("Remove silent members").want(200, "removes 2 members")
		heartbeat("paused")
		stale.submit().want(409, "changed since the preview")

		preview := s.get("/groups/remove-members?name=g").want(200, "dead")
		preview.lacks(">paused<")
		preview.submit().want(200, "Removed 1 member", "paused")
		s.get("/groups/detail?name=g").follow("Remove").want(200, "paused", "not silent").submit().want(200, "Removed 1 member", "No members")
		c.Expect(0, "^t/0/0\n$", "group offsets g -o name")
	})
}
