package security

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

const (
	deadLetterTopic = "errors.deadletterqueue.topic.name="
	deadLetterCopy  = "errors.deadletterqueue.copy.record.enable="
)

// testView gives a user every permission on a view and none on its source, and tries each way to read records.
func (c aclCluster) testView() {
	leader, denied := c.topic("people"), kerr.TopicAuthorizationFailed
	c.topic("people-eu", "view.source=people", "view.filter=key = 'eu'")
	admin, eu := c.as("admin", leader), c.as("eu", leader)
	admin.succeed(c.production("people", "us", "eu", "us"))
	c.grant("eu", acl.All, acl.Topic("people-eu"), acl.Topic("eu-own"), acl.Topic("dlq.eu"), acl.Group("eu"))

	for version := int16(4); version <= 18; version++ {
		for offset := range 3 {
			resp := eu.call(c.ids.request(kmsg.Fetch, version, values{"topics": list("people-eu people"), "FetchOffset": offset}))
			if holds(resp, "us") || holds(resp, "eu") != (offset < 2) {
				c.t.Errorf("Fetch v%d at offset %d: %q", version, offset, resp.AppendTo(nil))
			}
		}
	}
	eu.expect(c.ids.request(kmsg.Fetch, 12, values{"topics": list("people-eu"), "ReplicaID": 2}), denied)
	eu.expect(c.ids.request(kmsg.ListOffsets, 7, values{"topics": list("people")}), denied)
	for _, timestamp := range []int64{0, -3} {
		resp := eu.succeed(c.ids.request(kmsg.ListOffsets, 7, values{"topics": list("people-eu"), "Timestamp": timestamp}))
		if got := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; got != 1 {
			c.t.Errorf("ListOffsets for timestamp %d returned the record at offset %d", timestamp, got)
		}
	}

	sourceID, viewID := kafkaproto.TopicID(c.ids["people"]).String(), kafkaproto.TopicID(c.ids["people-eu"]).String()
	for _, q := range []ask.Query{{Value: []byte("us")}, {At: &ask.At{}}} {
		for names, want := range map[[2]string]*kerr.Error{
			{"people", ""}: denied, {"", sourceID}: denied, {"people", viewID}: denied,
			{"people-eu", ""}: kerr.InvalidRequest, {"", viewID}: kerr.InvalidRequest, {"people-eu", sourceID}: kerr.InvalidRequest,
		} {
			q.Topic, q.TopicID = names[0], names[1]
			c.as("eu", leader%3+1).expect(&ask.Request{Query: q}, want)
		}
	}

	eu.expect(c.alteration(kmsg.ConfigResourceTypeTopic, "people-eu", "view.filter=key = 'us'"), denied)
	eu.expect(c.ids.request(kmsg.AlterConfigs, 2, values{"ResourceType": 2, "topics": list("people-eu"), "Configs": nil}), denied)
	eu.expect(c.creation("eu-own", "view.source=eu-own", "view.source= people ", "view.filter=key = 'us'"), denied)
	eu.expect(c.creation("eu-own", "view.source=people-eu", "view.filter=key = 'us'"), kerr.InvalidConfig)
	eu.expect(c.production("people-eu", "eu"), kerr.PolicyViolation)
	eu.expect(c.ids.request(kmsg.DeleteRecords, 2, values{"topics": list("people-eu"), "Offset": -1}), kerr.PolicyViolation)

	admin.succeed(c.ids.request(kmsg.DeleteTopics, 5, values{"topics": list("people")}))
	c.topic("people")
	eu.expect(c.ids.request(kmsg.Fetch, 12, values{"topics": list("people-eu")}), kerr.UnknownTopicOrPartition)
	eu.expect(c.creation("people-eu", "view.source=people", "view.filter=key = 'us'"), denied)
	c.grant("eu", acl.Read, acl.Topic("people"))
	eu.expect(c.creation("people-eu", "view.source=people", "view.filter=key = 'us'"), nil)
}

func (c aclCluster) testQueueSettings() {
	c.topic("jobs")
	c.topic("dlq.jobs", "errors.deadletterqueue.group.enable=true")
	c.grant("owner", acl.AlterConfigs, acl.Topic("jobs"), acl.Group("workers"))
	c.grant("owner", acl.Create, acl.Topic("new-jobs"))
	owner, acked := c.as("owner", 2), list("retention.policy=acked retention.acked.groups=workers")
	requests := []kmsg.Request{
		c.alteration(kmsg.ConfigResourceTypeTopic, "jobs", acked...),
		c.alteration(kmsg.ConfigResourceTypeTopic, "jobs", "retention.acked.groups=others"),
		c.creation("new-jobs", acked...),
		c.alteration(kmsg.ConfigResourceTypeGroupConfig, "workers", deadLetterTopic+"dlq.jobs", deadLetterCopy+"true"),
		c.ids.request(kmsg.AlterConfigs, 2, values{
			"ResourceType": 32, "topics": list("workers"), "Name": "errors.deadletterqueue.topic.name", "Value": "dlq.jobs",
		}),
	}
	for _, req := range requests {
		owner.expect(req, kerr.TopicAuthorizationFailed)
	}
	c.grant("owner", acl.Delete, acl.Topic("jobs"), acl.Topic("new-jobs"))
	c.grant("owner", acl.Write, acl.Topic("dlq.jobs"), acl.Topic("dlq.missing"))
	for _, req := range requests {
		owner.expect(req, nil)
	}
	owner.expect(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "workers", deadLetterTopic+"dlq.missing"), kerr.TopicAuthorizationFailed)
}

// sluice runs a command as a user and checks its exit status and a part of its output, with white space collapsed.
func (c aclCluster) sluice(user string, status int, want, line string) {
	c.t.Helper()
	if err := c.trySluice(user, status, want, line); err != nil {
		c.t.Error(err)
	}
}

func (c aclCluster) trySluice(user string, status int, want, line string) error {
	cmd := site.Command(c.t, append(list(line), "-b", c.brokers[0].Address(), "--user", user, "--sasl-mechanism", "PLAIN", "--timeout", "30s")...)
	cmd.Env, cmd.Stdin = []string{"SLUICE_PASSWORD=" + loginPassword}, strings.NewReader("k:first order\n")
	out, _ := cmd.CombinedOutput() // the exit status is checked below
	if got := strings.Join(strings.Fields(string(out)), " "); cmd.ExitCode() != status || !strings.Contains(got, want) {
		return fmt.Errorf("sluice %s: status %d, want %d and %q in:\n%.2000s", line, cmd.ExitCode(), status, want, out)
	}
	return nil
}

func (c aclCluster) testCommands() {
	c.sluice("admin", 0, "created ACL", "acl create --principal shop --producer --topic orders")
	c.sluice("admin", 0, "created ACL", "acl create --principal billing --consumer --topic ord --group bill --prefixed")
	c.sluice("admin", 0, "created ACL", "acl create --principal * --deny --operation read --topic orders --host 10.9.0.0/16")
	c.topic("orders")

	c.sluice("shop", 0, "", "produce orders -K:")
	c.sluice("billing", 0, "first order", "consume orders -g billing -n 1")
	c.sluice("billing", 0, "first order", "get orders k")
	c.sluice("billing", 0, "orders", "topic list")
	c.sluice("shop", 5, "needs Read permission", "get orders k")
	c.sluice("billing", 0, "orders", "group describe billing")
	for _, line := range []string{"consume orders -n 1", "topic delete orders --yes", "acl list"} {
		c.sluice("shop", 5, "AUTHORIZATION_FAILED", line)
	}
	c.sluice("billing", 5, `the Read permission on group "other" is missing`, "consume orders -g other -n 1")
	c.sluice("billing", 5, `the Describe permission on group "other" is missing`, "group describe other")
	wait := site.Command(c.t, "cluster", "wait", "--healthy", "--timeout=30s", "-b", c.brokers[0].Address())
	if out, err := wait.CombinedOutput(); wait.ExitCode() != 5 || !strings.Contains(string(out), "--user") {
		c.t.Errorf("cluster wait without a login: %v\n%s", err, out)
	}
	for _, line := range []string{"produce orders", "consume orders -g other -n 1", "acl create --principal billing --operation all --cluster"} {
		c.sluice("billing", 5, "AUTHORIZATION_FAILED", line)
	}
	c.sluice("stranger", 5, "AUTHORIZATION_FAILED", "consume orders -n 1")
	c.sluice("billing", 5, "topic payroll: the Describe permission is missing", "consume orders payroll -e")

	const explain = "acl explain --principal billing --topic orders --operation "
	c.sluice("admin", 0, `allowed Allow "User:billing" from "*" to Read on Prefixed Topic "ord"`, explain+"describe")
	c.sluice("admin", 5, `denied Deny "User:*" from "10.9.0.0/16"`, explain+"read --host 10.9.1.1")
	c.sluice("admin", 5, `"reason": "no_matching_acl"`, explain+"write -o json")
	c.sluice("admin", 0, "ClusterAction allowed the principal is in super.users", "acl explain --cluster")
	c.sluice("admin", 0, "User:billing * Allow Read Topic Prefixed ord User:shop * Allow Write", "acl list --topic orders")

	for _, flags := range []string{"--topic t", "--group g --operation write", "--topic t* --producer", "--topic= --producer",
		"--topic t --producer --host localhost", "--topic t --producer --host 10.0.0.0/40", "--topic t --operation reed"} {
		c.sluice("admin", 2, "", "acl create --principal stranger "+flags)
	}
	c.sluice("admin", 2, `write "User:billing"`, "acl create --principal user:billing --deny --operation read --topic orders")
	c.sluice("admin", 2, `write "User:CN=a:b"`, "acl explain --principal CN=a:b --operation read --topic orders")
	c.sluice("admin", 3, "no ACL matches", "acl delete --principal stranger --yes")
	c.sluice("admin", 2, "give --principal", "acl delete --yes")
	c.sluice("admin", 2, "pass --yes", "acl delete --principal shop")
	c.sluice("admin", 0, "would delete", "acl delete --principal shop --dry-run")
	c.sluice("admin", 0, "deleted 2 ACLs", "acl delete --principal shop --yes")
}

func TestAuditLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit.log")
		b := cluster.Start(t, cluster.Options{Overrides: append(aclSettings("shop"), "sluice.audit.log.file="+file)})
		c := aclCluster{t, []*cluster.Broker{b}, topicIDs{}}
		admin, shop := c.as("admin", 1), c.as("shop", 1)
		c.as("nobody", 1)
		c.grant("shop", acl.Create, acl.Topic("t"))
		shop.call(c.creation("t forged\nline", "retention.ms=5"))
		shop.call(c.ids.request(kmsg.Metadata, 9, values{"Topics": nil}))
		for range 3 {
			shop.call(c.ids.request(kmsg.Produce, 9, values{"topics": list("t"), "Acks": 1}))
		}
		admin.call(c.ids.request(kmsg.CreatePartitions, 3, values{"ValidateOnly": true}))
		admin.call(c.alteration(kmsg.ConfigResourceTypeBroker, "", "ssl.key.password="+loginPassword, "pasword="+loginPassword))
		admin.call(c.alteration(kmsg.ConfigResourceTypeBrokerLogger, "1", "controller=DEBUG", "pasword="+loginPassword))
		admin.call(c.alteration(kmsg.ConfigResourceTypeClientMetrics, "all", "interval.ms=1000"))
		admin.succeed(upsertUsers(t, "carol"))
		c.revoke("shop", acl.Topic("t"))
		failOn(t, b.Stop())

		text, err := os.ReadFile(file)
		failOn(t, err)
		var got []string
		for line := range bytes.Lines(text) {
			var e struct {
				Event, Principal, Address, Request, Resource, Detail, Error string
				Count                                                       int
			}
			if failOn(t, json.Unmarshal(line, &e)); e.Address != "127.0.0.1" || bytes.Contains(line, []byte(loginPassword)) {
				t.Errorf("event %s", line)
			}
			got = append(got, fmt.Sprintln(e.Count, e.Event, e.Principal, e.Request, e.Resource, e.Detail, e.Error))
		}
		want := []string{
			"1 authentication_failure User:nobody",
			`1 change User:admin CreateAcls Topic:t Allow "User:shop" from "*" to Create on Literal Topic "t"`,
			"1 denial User:shop CreateTopics Topic:forged\nline the resource has no ACL",
			"1 change User:shop CreateTopics Topic:t partitions 1, replicas 1",
			`1 change User:shop CreateTopics Topic:t SET retention.ms="5"`,
			"1 denial User:shop Produce Topic:t no ACL of the resource allows the operation",
			`1 change User:admin IncrementalAlterConfigs Cluster:kafka-cluster BROKER "": SET ssl.key.password=[hidden]`,
			`1 change User:admin IncrementalAlterConfigs Cluster:kafka-cluster BROKER "": SET pasword=[hidden] INVALID_REQUEST` + "\n",
			`1 change User:admin IncrementalAlterConfigs Cluster:kafka-cluster BROKER_LOGGER "1": SET controller="DEBUG"`,
			`1 change User:admin IncrementalAlterConfigs Cluster:kafka-cluster BROKER_LOGGER "1": SET pasword=[hidden]`,
			`1 change User:admin IncrementalAlterConfigs Cluster:kafka-cluster CLIENT_METRICS "all": SET interval.ms="1000"`,
			"1 change User:admin AlterUserScramCredentials User:carol SET SCRAM-SHA-256",
			`1 change User:admin DeleteAcls Topic:t Allow "User:shop"`,
			"2 denial User:shop Produce Topic:t",
		}
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("audit log:\n%s", strings.Join(got, ""))
		}
	})
}
