package security

import (
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
)

// shareFetch returns a request of the session of one member. Epoch 0 opens the session.
func (c aclCluster) shareFetch(group, topics string, epoch int32, more values) kmsg.Request {
	set := values{"GroupID": group, "MemberID": shareMember, "topics": list(topics), "ShareSessionEpoch": epoch, "MinBytes": 1, "MaxWaitMillis": 20_000}
	maps.Copy(set, more)
	return c.ids.request(kmsg.ShareFetch, 2, set)
}

func (c aclCluster) joinShareGroup(group, topic string) {
	join := c.ids.request(kmsg.ShareGroupHeartbeat, 1, values{"GroupID": group, "MemberID": shareMember, "topics": list(topic)})
	c.as("worker", c.coordinator()).succeed(join)
}

func (c aclCluster) testShareRevocation() {
	for name, revoked := range map[string]func(string) acl.Resource{"lost-topic": acl.Topic, "lost-group": acl.Group} {
		leader := c.topic(name)
		admin, worker := c.as("admin", leader), c.as("worker", leader)
		admin.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, name, "share.auto.offset.reset=earliest"))
		c.grant("worker", acl.Read, acl.Topic(name), acl.Group(name))
		c.joinShareGroup(name, name)
		admin.succeed(c.production(name, "early"))
		if !holds(worker.succeed(c.shareFetch(name, name, 0, nil)), "early") {
			c.t.Fatalf("%s: the first record was not delivered", name)
		}
		parked := c.shareFetch(name, name, 1, values{"Topics": nil})
		worker.send(parked)
		c.revoke("worker", revoked(name))
		admin.succeed(c.production(name, "late"))
		if resp := worker.receive(parked); holds(resp, "late") || !strings.Contains(summarize(resp), "ErrorCode") {
			c.t.Errorf("%s: the parked request returned %+v", name, resp)
		}
	}
}

// testSharedView rejects every offset of a batch through a view, to get the other records as dead letters.
func (c aclCluster) testSharedView() {
	leader, lettersLeader := c.topic("tasks"), c.topic("dlq.tasks", "errors.deadletterqueue.group.enable=true")
	c.topic("tasks-eu", "view.source=tasks", "view.filter=key = 'eu'")
	admin, worker := c.as("admin", leader), c.as("worker", leader)
	admin.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "tasks", "share.auto.offset.reset=earliest",
		"share.filter=key = 'us' OR key = 'eu'", deadLetterTopic+"dlq.tasks", deadLetterCopy+"true"))
	admin.succeed(c.production("tasks", "us", "eu", "us"))
	c.grant("worker", acl.Read, acl.Topic("tasks-eu"), acl.Topic("dlq.tasks"), acl.Group("tasks"))
	c.joinShareGroup("tasks", "tasks-eu")

	worker.expect(c.shareFetch("tasks", "tasks", 0, values{"MaxWaitMillis": 0}), kerr.TopicAuthorizationFailed)
	delivered := worker.succeed(c.shareFetch("tasks", "tasks-eu", 0, nil))
	for n, offsets := range [][2]int64{{0, 0}, {2, 2}, {0, 2}, {1, 1}} {
		const reject = 3
		worker.call(c.shareFetch("tasks", "tasks-eu tasks", int32(n+1), values{"MaxWaitMillis": 0,
			"AcknowledgementBatches": []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: offsets[0], LastOffset: offsets[1], AcknowledgeTypes: []int8{reject}},
			}}))
	}
	letters := c.as("worker", lettersLeader).succeed(
		c.ids.request(kmsg.Fetch, 12, values{"topics": list("dlq.tasks"), "MinBytes": 1, "MaxWaitMillis": 20_000}))
	for _, resp := range []kmsg.Response{delivered, letters} {
		if !holds(resp, "eu") || holds(resp, "us") {
			c.t.Errorf("%T: %q", resp, resp.AppendTo(nil))
		}
	}
}

func (c aclCluster) testRegexSubscription() {
	c.topic("re-a")
	c.topic("re-b")
	c.grant("matcher", acl.Read, acl.Topic("re-a"), acl.Group("regex"))
	member := c.as("matcher", c.coordinator())
	req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "regex", MemberID: shareMember, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicRegex: new("re-.*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	awaitOnly := func(topic string) {
		site.Eventually(c.t, func() error {
			resp := member.succeed(req).(*kmsg.ConsumerGroupHeartbeatResponse)
			if req.MemberEpoch, req.SubscribedTopicRegex = resp.MemberEpoch, nil; resp.Assignment != nil {
				req.Topics = req.Topics[:0]
				for _, t := range resp.Assignment.Topics {
					req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
				}
			}
			if len(req.Topics) > 1 {
				c.t.Fatalf("assigned %v, want only %s", req.Topics, topic)
			}
			if len(req.Topics) == 0 || req.Topics[0].TopicID != c.ids[topic] {
				return fmt.Errorf("assigned %v, want %s", req.Topics, topic)
			}
			return nil
		})
	}
	awaitOnly("re-a")
	c.revoke("matcher", acl.Topic("re-a"))
	c.grant("matcher", acl.Read, acl.Topic("re-b"))
	awaitOnly("re-b")
}

func (c aclCluster) testStreamsTopics() {
	c.topic("input")
	c.grant("streamer", acl.Read, acl.Group("app"), acl.Topic("app-changelog"), acl.Topic("app-view"))
	c.grant("streamer", acl.Describe, acl.Topic("input"))
	member := c.as("streamer", c.coordinator())
	view := kmsg.TopicInfo{Topic: "app-view", Configs: []kmsg.TopicInfoConfig{{Key: "view.source", Value: "input"}, {Key: "view.filter", Value: "key = 'a'"}}}
	join := c.ids.request(kmsg.StreamsGroupHeartbeat, 0, streamsJoin("app", topology("input", kmsg.TopicInfo{Topic: "app-changelog"})))
	metadata := func(topic string) kmsg.Request { return c.ids.request(kmsg.Metadata, 9, values{"topics": list(topic)}) }

	member.succeed(join)
	member.expect(metadata("app-changelog"), kerr.UnknownTopicOrPartition)
	c.grant("streamer", acl.Create, acl.Topic("app-changelog"), acl.Topic("app-view"))
	member.until(metadata("app-changelog"), func(summary string) bool {
		member.succeed(join)
		return !strings.Contains(summary, "ErrorCode")
	})
	member.expect(c.ids.request(kmsg.StreamsGroupHeartbeat, 0, streamsJoin("app", topology("input", view))), kerr.TopicAuthorizationFailed)
	member.expect(metadata("app-view"), kerr.UnknownTopicOrPartition)
}
