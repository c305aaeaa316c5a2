package security

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func httpOf(t *testing.T, b *cluster.Broker) httpCaller {
	return httpCaller{t: t, base: "http://" + strings.TrimPrefix(b.HTTP(), "http://")}
}

func throttled(resp kmsg.Response) bool {
	ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
	return ms > 0
}

func (c aclCluster) awaitQuotas(entities int) {
	for broker := range int32(3) {
		admin := c.as("admin", broker+1)
		site.Poll(c.t, "the quotas", func() bool {
			return len(admin.call(&kmsg.DescribeClientQuotasRequest{}).(*kmsg.DescribeClientQuotasResponse).Entries) == entities
		})
	}
}

func TestQuotasOnThreeBrokersOnBinary(t *testing.T) {
	t.Parallel()
	c := startACLCluster(t)
	c.sluice("admin", 0, "updated", "quota set default-user producer_byte_rate=1 consumer_byte_rate=1")
	c.sluice("admin", 0, "updated", "quota set user=admin producer_byte_rate=1GiB consumer_byte_rate=1GiB")
	c.sluice("admin", 0, "updated", "quota set user=stranger request_percentage=0.000001")
	c.sluice("shop", 5, "AUTHORIZATION_FAILED", "quota set user=shop producer_byte_rate=1GiB")
	for _, b := range c.brokers {
		b.Kill()
	}
	cluster.StartAll(t, c.brokers)
	c.awaitQuotas(3)
	c.sluice("admin", 0, "user=admin producer_byte_rate 1073741824", "quota list")
	c.sluice("admin", 0, "user=<default> consumer_byte_rate 1 user=stranger request_percentage", "quota explain user=stranger")

	leader := c.topic("metered")
	c.topic("metered-eu", "view.source=metered", "view.filter=key = 'eu'")
	admin := c.as("admin", leader)
	admin.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset=earliest"))
	c.grant("*", acl.Read, acl.Topic("*"), acl.Group("g"))
	c.grant("shop", acl.Write, acl.Topic("metered"))
	c.joinShareGroup("g", "metered")
	if throttled(admin.succeed(c.production("metered", "eu"))) || !throttled(c.as("shop", leader).succeed(c.production("metered", "us"))) {
		t.Error("only the producer with the default quota must be throttled")
	}
	fetch := func(topic string) kmsg.Request {
		return c.ids.request(kmsg.Fetch, 12, values{"topics": list(topic), "MinBytes": 1, "MaxWaitMillis": 20_000})
	}
	for user, req := range map[string]kmsg.Request{"reader": fetch("metered"), "eu": fetch("metered-eu"), "worker": c.shareFetch("g", "metered", 0, nil)} {
		if resp := c.as(user, leader).succeed(req); !throttled(resp) || !holds(resp, "eu") {
			t.Errorf("%s: first read: %+v", user, resp)
		}
		if resp := c.as(user, leader).succeed(fetch("metered-eu")); !throttled(resp) || holds(resp, "eu") {
			t.Errorf("%s: read on a new connection: %+v", user, resp)
		}
	}
	c.testLookupQuota(leader, fetch("metered"))
	stranger := c.as("stranger", 1)
	site.Poll(t, "the request quota", func() bool { return throttled(stranger.call(&kmsg.MetadataRequest{Version: 9})) })
	for _, family := range list("limit charged_total throttle_seconds_total") {
		httpOf(t, c.brokers[leader-1]).expect("/metrics", http.StatusOK, "sluice_quota_"+family+`{entity="user=<default>",quota="producer_byte_rate"}`)
	}

	c.sluice("admin", 0, "updated", "quota delete default-user --yes")
	c.awaitQuotas(2)
	c.sluice("admin", 3, "has no quotas", "quota delete default-user --yes")
	if resp := c.as("reader", leader).succeed(fetch("metered")); throttled(resp) || !holds(resp, "us") {
		t.Errorf("without a quota: %+v", resp)
	}
	c.testDeadLetterAuthor()
}

func (c aclCluster) testLookupQuota(leader int32, fetch kmsg.Request) {
	key := strings.Repeat("k", 200)
	c.as("admin", leader).succeed(c.production("metered", key))
	httpOf(c.t, c.brokers[leader-1]).basic("billing:"+loginPassword).expect("/api/v1/topics/metered/keys/"+key, http.StatusOK, "value of")
	c.as("matcher", leader).call(&ask.Request{Query: ask.Query{Topic: "metered", Value: []byte(key)}})
	for _, user := range list("billing matcher") {
		if holds(c.as(user, leader).succeed(fetch), "eu") {
			c.t.Errorf("the lookup of %s was not charged", user)
		}
	}
}

// testDeadLetterAuthor redirects record copies before the group consumes a topic that the author cannot read.
func (c aclCluster) testDeadLetterAuthor() {
	c.revoke("*", acl.Topic("*"))
	leader, lettersLeader := c.topic("salaries"), c.topic("dlq.own", "errors.deadletterqueue.group.enable=true")
	c.grant("owner", acl.All, acl.Topic("dlq.own"), acl.Group("payroll"))
	c.grant("worker", acl.Read, acl.Topic("salaries"), acl.Group("payroll"))
	owner, admin, worker := c.as("owner", lettersLeader), c.as("admin", leader), c.as("worker", leader)
	owner.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "payroll", deadLetterTopic+"dlq.own", deadLetterCopy+"true"))
	admin.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "payroll", "share.auto.offset.reset=earliest"))
	admin.succeed(c.production("salaries", "secret"))
	c.joinShareGroup("payroll", "salaries")
	worker.succeed(c.shareFetch("payroll", "salaries", 0, nil))
	const reject = 3
	worker.succeed(c.shareFetch("payroll", "salaries", 1, values{"MaxWaitMillis": 0,
		"AcknowledgementBatches": []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{reject}}}}))

	site.Poll(c.t, "the warning", func() bool {
		return strings.Contains(c.brokers[leader-1].Output(), "lacks Read permission on topic salaries")
	})
	owner.expect(c.ids.request(kmsg.Fetch, 12, values{"topics": list("salaries")}), kerr.TopicAuthorizationFailed)
	letters := c.ids.request(kmsg.Fetch, 12, values{"topics": list("dlq.own")})
	if holds(owner.succeed(letters), "secret") {
		c.t.Fatal("the record was copied for an author who cannot read it")
	}
	c.grant("owner", acl.Read, acl.Topic("salaries"))
	site.Poll(c.t, "the dead letter", func() bool { return holds(owner.succeed(letters), "secret") })
}
