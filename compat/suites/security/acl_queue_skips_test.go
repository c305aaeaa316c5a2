package security

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
)

// testQueueSkips gives a user every right on a group that acked retention lists, but not Delete on the topic.
func (c aclCluster) testQueueSkips() {
	const name = "chores"
	leader := c.topic(name, "retention.policy=acked", "retention.acked.groups="+name)
	c.topic("dlq.chores", "errors.deadletterqueue.group.enable=true")
	c.as("admin", leader).succeed(c.production(name, "a", "b", "c"))
	c.grant("owner", acl.All, acl.Group(name), acl.Group("unlisted"), acl.Topic("dlq.chores"))
	c.grant("owner", acl.Read, acl.Topic(name))
	admin, owner := c.as("admin", c.coordinator()), c.as("owner", c.coordinator())
	set := func(settings ...string) kmsg.Request {
		return c.alteration(kmsg.ConfigResourceTypeGroupConfig, name, settings...)
	}
	request := func(key kmsg.Key, version int16, start int) kmsg.Request {
		return c.ids.request(key, version, values{"GroupID": name, "groups": list(name), "topics": list(name), "StartOffset": start})
	}
	owner.succeed(request(kmsg.AlterShareGroupOffsets, 0, 0))
	owner.succeed(request(kmsg.DeleteShareGroupOffsets, 0, 0))
	owner.expect(request(kmsg.AlterShareGroupOffsets, 0, 1), kerr.TopicAuthorizationFailed)
	owner.expect(set("share.auto.offset.reset=latest"), kerr.TopicAuthorizationFailed)
	owner.expect(set("share.auto.offset.reset=earliest", "share.order=key"), nil)
	owner.expect(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "unlisted", "share.filter=offset < 0"), nil)

	admin.succeed(request(kmsg.AlterShareGroupOffsets, 0, 2))
	admin.succeed(set("share.auto.offset.reset=latest", "share.filter=offset > 0", deadLetterTopic+"dlq.chores", deadLetterCopy+"true"))
	admin.until(c.ids.request(kmsg.DescribeConfigs, 4, values{"ResourceType": 32, "topics": list(name)}), func(string) bool {
		resp := admin.call(c.ids.request(kmsg.DescribeConfigs, 4, values{"ResourceType": 32, "topics": list(name)}))
		return strings.Contains(string(resp.AppendTo(nil)), "offset > 0")
	})
	owner.expect(set("share.filter=offset > 0", "share.delay.malformed=dead-letter"), nil)
	owner.succeed(request(kmsg.AlterShareGroupOffsets, 0, 1))
	omitting := c.ids.request(kmsg.AlterConfigs, 2, values{"ResourceType": 32, "topics": list(name), "Name": "share.order", "Value": "none"})
	owner.expect(omitting, kerr.TopicAuthorizationFailed)
	skipping := []kmsg.Request{
		set("share.filter=offset < 0"),
		set("share.auto.offset.reset=by_duration:PT1S"),
		set(deadLetterCopy + "false"),
		request(kmsg.AlterShareGroupOffsets, 0, 3),
		request(kmsg.DeleteShareGroupOffsets, 0, 0),
		request(kmsg.DeleteGroups, 2, 0),
	}
	for _, req := range skipping {
		owner.expect(req, kerr.TopicAuthorizationFailed)
	}
	c.grant("owner", acl.Delete, acl.Topic(name))
	owner.expect(omitting, kerr.PolicyViolation) // No permission lets an omission end a queue's dead letters.
	for _, req := range skipping {
		owner.succeed(req)
	}
}
