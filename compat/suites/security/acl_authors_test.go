package security

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// TestAuthors is the ACL matrix of the work that brokers do for a user. For each feature it has a user who lacks the
// permission, an author who loses it, and a user who takes over. Package mirror has the rows of mirrors.
func TestAuthors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startACLCluster(t, "log.retention.check.interval.ms=200", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512")
		for name, test := range map[string]func(){
			"view":            c.testViewAuthor,
			"deleted user":    c.testDeletedAuthor,
			"acked retention": c.testRetentionAuthor,
			"share filter":    c.testFilterAuthor,
			"open session":    c.testSessionOfDeletedUser,
			"dead letters":    c.testLettersAuthor,
			"forged letters":  c.testForgedLetters,
		} {
			t.Log(name)
			test()
		}
	})
}

// settle returns when every broker has applied all metadata changes so far.
func (c aclCluster) settle() {
	c.grant("barrier", acl.Describe, acl.Topic("barrier"))
	c.revoke("barrier", acl.Topic("barrier"))
}

// awaitDegraded waits for a finding of cluster health, which skips the checks that a slow broker does not answer.
func (c aclCluster) awaitDegraded(finding string) {
	c.t.Helper()
	site.Poll(c.t, finding, func() bool { return c.trySluice("admin", 1, finding, "cluster health") == nil })
}

// view creates a view of all records as a user.
func (c aclCluster) view(user, name, source string) {
	c.ids.create(c.as(user, 1), name, topicConfigs([]string{"view.source=" + source, "view.filter=offset >= 0"})...)
	c.settle()
}

func (c aclCluster) fetch(topic string) kmsg.Request {
	return c.ids.request(kmsg.Fetch, 12, values{"topics": list(topic)})
}

func (c aclCluster) testViewAuthor() {
	leader, denied := c.topic("pay"), kerr.TopicAuthorizationFailed
	admin := c.as("admin", leader)
	admin.succeed(c.production("pay", "early"))
	admin.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "pay", "share.auto.offset.reset=earliest"))
	c.grant("eu", acl.All, acl.Topic("pay-all"))
	c.grant("worker", acl.Read, acl.Topic("pay-all"), acl.Group("pay"))
	c.as("eu", 1).expect(c.creation("pay-all", "view.source=pay", "view.filter=offset >= 0"), denied)
	c.grant("eu", acl.Read, acl.Topic("pay"))
	c.view("eu", "pay-all", "pay")
	c.sluice("admin", 5, `view pay-all of topic pay runs as "User:eu"`, "acl explain --principal worker --operation read --topic pay")

	worker := c.as("worker", leader)
	worker.succeed(c.fetch("pay-all"))
	const export = "/topics/pay-all?download=on"
	console := httpOf(c.t, c.brokers[leader-1]).basic("worker:" + loginPassword)
	console.await(export, http.StatusOK, "early")
	parked := c.ids.request(kmsg.Fetch, 12, values{"topics": list("pay-all"), "FetchOffset": 1, "MinBytes": 1, "MaxWaitMillis": 600_000})
	worker.send(parked)
	const stopped = `its author "User:eu" lacks Read permission on topic pay`
	c.sluice("admin", 0, "this stops view pay-all of topic pay: "+stopped, "acl delete --principal eu --topic pay --dry-run")
	c.revoke("eu", acl.Topic("pay"))
	admin.succeed(c.production("pay", "late"))
	wantFirstError(c.t, worker.receive(parked), denied)

	c.joinShareGroup("pay", "pay-all")
	for _, req := range []kmsg.Request{
		c.fetch("pay-all"), c.ids.request(kmsg.Fetch, 16, values{"topics": list("pay-all")}),
		c.shareFetch("pay", "pay-all", 0, nil),
	} {
		worker.expect(req, denied)
	}
	console.await(export, http.StatusForbidden, "")
	end := c.ids.request(kmsg.ListOffsets, 7, values{"topics": list("pay-all"), "Timestamp": -1})
	worker.expect(end, kerr.PolicyViolation)
	admin.succeed(end)
	eu := c.as("eu", leader)
	eu.expect(&ask.Request{Query: ask.Query{Topic: "pay-all", Value: []byte("late")}}, kerr.InvalidRequest)
	httpOf(c.t, c.brokers[leader-1]).basic("eu:"+loginPassword).expect("/api/v1/topics/pay-all/keys/late", http.StatusBadRequest, "is a view")
	eu.expect(c.alteration(kmsg.ConfigResourceTypeTopic, "pay-all", "view.source=pay"), denied)
	c.sluice("eu", 5, "sluice.authorizer.check.authors", "consume pay-all -e")
	c.sluice("admin", 5, "sluice.authorizer.check.authors", "consume pay-all -e")
	c.sluice("eu", 0, "pay-all", "topic describe pay-all")
	c.awaitDegraded("view pay-all of topic pay is stopped: " + stopped)
	c.sluice("admin", 5, "denied the view is stopped: "+stopped, "acl explain --principal worker --operation read --topic pay-all")

	c.grant("reader", acl.Describe, acl.Cluster())
	c.grant("reader", acl.All, acl.Topic("pay-all"))
	c.sluice("reader", 5, "nothing was changed", "acl take-over --topic pay-all")
	c.grant("reader", acl.Read, acl.Topic("pay"))
	c.sluice("reader", 5, `"User:eu" could then read topic pay-all`, "acl take-over --principal eu")
	c.revoke("eu", acl.Topic("pay-all"))
	c.sluice("reader", 0, "took over view pay-all", "acl take-over --principal eu")
	c.settle()
	c.sluice("admin", 0, "view pay-all User:reader running", "acl authors --topic pay-all")
	if delivered := worker.succeed(c.shareFetch("pay", "pay-all", 0, nil)); !holds(delivered, "early") {
		c.t.Errorf("the stopped view skipped a record: %q", delivered.AppendTo(nil))
	}
}

func (c aclCluster) testDeletedAuthor() {
	leader := c.topic("staff")
	c.sluice("admin", 0, "", "user create billing")
	c.grant("billing", acl.All, acl.Topic("staff"), acl.Topic("staff-all"))
	c.view("billing", "staff-all", "staff")
	admin := c.as("admin", leader)
	admin.succeed(c.fetch("staff-all"))
	c.sluice("admin", 0, `this stops view staff-all of topic staff: its author "User:billing" is a deleted user`, "user delete billing --yes")
	c.settle()
	admin.expect(c.fetch("staff-all"), kerr.TopicAuthorizationFailed)
	c.sluice("admin", 0, "took over view staff-all", "acl take-over --topic staff-all")
	admin.succeed(c.fetch("staff-all"))
}

func (c aclCluster) testRetentionAuthor() {
	leader := c.topic("mail")
	acked := c.alteration(kmsg.ConfigResourceTypeTopic, "mail", "retention.policy=acked", "retention.acked.groups=mail")
	c.grant("shop", acl.AlterConfigs, acl.Topic("mail"))
	c.as("shop", 1).expect(acked, kerr.TopicAuthorizationFailed)
	c.grant("shop", acl.Delete, acl.Topic("mail"))
	c.as("shop", 1).succeed(acked)
	c.settle()
	c.sluice("admin", 0, "this stops acked retention of topic mail", "acl delete --principal shop --operation delete --yes")
	c.as("shop", 1).succeed(c.alteration(kmsg.ConfigResourceTypeTopic, "mail", "max.message.bytes=50000")) // records no author
	c.settle()

	admin := c.as("admin", leader)
	c.as("admin", c.coordinator()).succeed(c.ids.request(kmsg.OffsetCommit, 2, values{"Group": "mail", "Generation": -1, "topics": list("mail"), "Offset": 2}))
	admin.succeed(c.production("mail", "a", "b", "c"))
	site.Poll(c.t, "the warning", func() bool {
		return strings.Contains(c.brokers[leader-1].Output(), "the author of the acked retention of topic mail may not delete")
	})
	start := func() int64 {
		resp := admin.succeed(c.ids.request(kmsg.ListOffsets, 7, values{"topics": list("mail"), "Timestamp": -2}))
		return resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	}
	c.awaitDegraded(`acked retention of topic mail is stopped: its author "User:shop" lacks Delete`)
	if got := start(); got != 0 {
		c.t.Errorf("the stopped retention deleted up to offset %d", got)
	}
	c.sluice("admin", 0, "took over acked retention of topic mail", "acl take-over --topic mail")
	site.Poll(c.t, "the deletion", func() bool { return start() == 2 })
}

func (c aclCluster) testFilterAuthor() {
	leader := c.topic("fax", "retention.policy=acked", "retention.acked.groups=fax")
	filter := c.alteration(kmsg.ConfigResourceTypeGroupConfig, "fax", "share.filter=offset < 0")
	c.grant("streamer", acl.AlterConfigs, acl.Group("fax"))
	c.grant("worker", acl.Read, acl.Topic("fax"), acl.Group("fax"))
	c.as("streamer", 1).expect(filter, kerr.TopicAuthorizationFailed)
	c.grant("streamer", acl.Delete, acl.Topic("fax"))
	c.as("streamer", 1).succeed(filter)
	c.settle()
	const stopped = `filter of group "fax" is stopped: its author "User:streamer" lacks Delete permission on topic fax`
	c.sluice("admin", 0, `this stops filter of group "fax"`, "acl delete --principal streamer --operation delete --yes")
	c.settle()

	admin, worker := c.as("admin", leader), c.as("worker", leader)
	admin.succeed(c.production("fax", "kept"))
	c.joinShareGroup("fax", "fax")
	worker.expect(c.shareFetch("fax", "fax", 0, nil), kerr.TopicAuthorizationFailed)
	c.awaitDegraded(stopped)
	filter = c.alteration(kmsg.ConfigResourceTypeGroupConfig, "fax", "share.filter=offset >= 0")
	c.grant("owner", acl.All, acl.Topic("fax"), acl.Group("fax"))
	c.as("owner", 1).succeed(filter)
	c.settle()
	if delivered := worker.succeed(c.shareFetch("fax", "fax", 0, nil)); !holds(delivered, "kept") {
		c.t.Errorf("the stopped filter skipped a record: %q", delivered.AppendTo(nil))
	}

	c.sluice("admin", 0, `took over filter of group "fax"`, "acl take-over --group fax")
	c.settle()
	c.as("streamer", 1).succeed(filter) // The same value needs no Delete, so it must not change the author.
	c.settle()
	c.sluice("admin", 0, "share_filter fax User:admin running", "acl authors --group fax")
}

// testSessionOfDeletedUser tries to create a view on a connection whose SCRAM user has been deleted.
func (c aclCluster) testSessionOfDeletedUser() {
	leader := c.topic("keys")
	c.sluice("admin", 0, "", "user create leaver")
	c.grant("leaver", acl.All, acl.Topic("keys"), acl.Topic("keys-all"))
	client, err := process.NewClient(kgo.SeedBrokers(c.brokers[0].Address()), kgo.ConnIdleTimeout(15*time.Minute),
		kgo.SASL(scram.Auth{User: "leaver", Pass: "k:first order"}.AsSha512Mechanism()))
	failOn(c.t, err)
	defer client.Close()
	session, create := client.SeedBrokers()[0], kmsg.NewPtrCreateTopicsRequest()
	_, err = create.RequestWith(c.t.Context(), session) // logs in
	failOn(c.t, err)
	c.sluice("admin", 0, "", "user delete leaver --yes")
	c.settle()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "keys-all", NumPartitions: -1, ReplicationFactor: -1, Configs: topicConfigs([]string{"view.source=keys", "view.filter=offset >= 0"}),
	}}
	if resp, err := create.RequestWith(c.t.Context(), session); err == nil {
		c.t.Errorf("the session of a deleted user got %+v", resp)
	}
	c.settle()
	c.as("admin", leader).expect(c.fetch("keys-all"), kerr.UnknownTopicOrPartition)
}

// rejectFirst has a worker reject the first record of a topic, in the group of the same name.
func (c aclCluster) rejectFirst(name string, leader int32) {
	c.as("admin", leader).succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, name, "share.auto.offset.reset=earliest"))
	c.grant("worker", acl.Read, acl.Topic(name), acl.Group(name))
	c.as("admin", leader).succeed(c.production(name, "rejected"))
	c.joinShareGroup(name, name)
	worker := c.as("worker", leader)
	worker.succeed(c.shareFetch(name, name, 0, nil))
	const reject = 3
	worker.succeed(c.shareFetch(name, name, 1, values{"MaxWaitMillis": 0,
		"AcknowledgementBatches": []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{reject}}}}))
}

func (c aclCluster) testLettersAuthor() {
	leader, lettersLeader := c.topic("bills"), c.topic("dlq.bills", "errors.deadletterqueue.group.enable=true")
	settings := c.alteration(kmsg.ConfigResourceTypeGroupConfig, "bills", deadLetterTopic+"dlq.bills", deadLetterCopy+"true")
	c.grant("owner", acl.AlterConfigs, acl.Group("bills"))
	c.grant("owner", acl.Read, acl.Topic("bills"))
	c.as("owner", 1).expect(settings, kerr.TopicAuthorizationFailed)
	c.grant("owner", acl.Write, acl.Topic("dlq.bills"))
	c.as("owner", 1).succeed(settings)
	c.revoke("owner", acl.Topic("dlq.bills"))

	c.rejectFirst("bills", leader)
	const stopped = "lacks Write permission on topic dlq.bills"
	site.Poll(c.t, "the warning", func() bool { return strings.Contains(c.brokers[leader-1].Output(), stopped) })
	c.awaitDegraded(`dead-lettering of group "bills" is stopped: its author "User:owner" ` + stopped)
	letters := c.as("admin", lettersLeader)
	if holds(letters.succeed(c.fetch("dlq.bills")), "rejected") {
		c.t.Error("a dead letter was written for an author who cannot write")
	}
	c.grant("owner", acl.Write, acl.Topic("dlq.bills"))
	site.Poll(c.t, "the dead letter", func() bool { return holds(letters.succeed(c.fetch("dlq.bills")), "rejected") })

	c.sluice("admin", 0, `this stops dead-lettering of group "bills": its author "User:owner" lacks Read permission on topic bills`,
		"acl delete --principal owner --topic bills --yes")
	c.sluice("admin", 0, "took over", "acl take-over --group bills")
	c.settle()
	c.sluice("admin", 0, "dead_letters bills User:admin running", "acl authors --group bills")
}

// testForgedLetters sends the headers and the producer fields of a broker's dead letter from a client.
func (c aclCluster) testForgedLetters() {
	leader, lettersLeader := c.topic("calls"), c.topic("dlq.calls", "errors.deadletterqueue.group.enable=true")
	vaultLeader := c.topic("vault")
	c.topic("calls-retry")
	vault := c.as("admin", vaultLeader)
	vault.succeed(c.production("vault", "secret"))
	vault.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "calls", deadLetterTopic+"dlq.calls", deadLetterCopy+"true"))
	c.rejectFirst("calls", leader)
	c.grant("matcher", acl.All, acl.Topic("dlq.calls"))
	forger := c.as("matcher", lettersLeader)
	site.Poll(c.t, "the dead letter", func() bool { return holds(forger.succeed(c.fetch("dlq.calls")), "rejected") })
	c.sluice("matcher", 5, "AUTHORIZATION_FAILED", "redrive dlq.calls")
	c.sluice("admin", 0, "sent 1 record to calls", "redrive dlq.calls")

	vaultID := kafkaproto.TopicID(c.ids["vault"]).String()
	for sequence, value := range [][]byte{nil, []byte("value of forged")} {
		letter := batch.Record{Value: value}
		for name, value := range map[string]string{"topic": "vault", "topic.id": vaultID, "partition": "0", "offset": "0"} {
			letter.Headers = append(letter.Headers, batch.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
		}
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(letter)
		forged, err := builder.Build()
		failOn(c.t, err)
		produce := func() kmsg.Request {
			return c.ids.request(kmsg.Produce, 13, values{"topics": list("dlq.calls"), "Acks": -1, "Records": []byte(forged)})
		}
		forged.MarkFromBroker()
		forger.expect(produce(), kerr.InvalidRecord)
		forged.SetProducer(batch.Producer{ID: forged.ProducerID(), Epoch: forged.ProducerEpoch(), BaseSequence: int32(sequence)})
		forger.succeed(produce())
	}
	for _, flags := range []string{"--offset 1 --to calls-retry", "--offset 2", "--skip-missing", "--origin calls"} {
		c.sluice("admin", 4, `add --origin "vault"`, "redrive dlq.calls "+flags)
	}
	end := c.ids.request(kmsg.ListOffsets, 7, values{"topics": list("vault"), "Timestamp": -1})
	if got := vault.succeed(end).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; got != 1 {
		c.t.Errorf("the topic that the forged letters name has %d records", got)
	}
	c.sluice("admin", 0, "sent 1 record to vault", "redrive dlq.calls --offset 2 --origin vault")
}
