package console

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// startForOperations returns the cluster to which the rows apply.
func startForOperations(t *testing.T) (*site.Site, *visitor) {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	c := site.StartWithRegistry(t, 3, "sluice.peer.secret.file="+secret, "default.replication.factor=3", "super.users=User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	c.Sluice("topic create t -p 1")
	c.Sluice("produce t", "a", "b", "c")
	c.Sluice("topic create v -c view.source=t -c view.filter=key='k'")
	c.Sluice("topic create kept -p 1 -c retention.ms=7d -c sluice.deletion.protection=true")
	for _, topic := range []string{"state", "written", "deleted"} {
		c.Sluice("topic create -p 6 -c cleanup.policy=compact " + topic)
		c.Sluice("produce -K: --partitioner librdkafka "+topic, "k1:a", "k2:b", "k3:c")
	}
	c.Sluice("group seek g --to 1 --topic t")
	c.Sluice("queue create jobs -p 1")
	c.Sluice("produce jobs", "waiting")
	c.Sluice("schema register t-value - --type avro", `"string"`)
	c.Sluice("quota set user=alice producer_byte_rate=1MB")
	c.Sluice("acl create --principal carol --operation read --topic t")
	c.Sluice("queue create bare -p 1")
	c.Sluice("produce bare", "waiting")
	c.Sluice("config set group bare --unset errors.deadletterqueue.topic.name --yes")
	c.Sluice("queue create failing -p 1")
	c.Sluice("produce failing", "bad")
	c.Sluice("consume failing --share -g failing -n 1 --ack reject")

	c.Sluice("topic create payments -p 1")
	producer := c.Connect(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("payments"))
	site.Must(t, producer.BeginTransaction())
	site.Must(t, producer.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr())

	source := site.Start(t, 1)
	source.Sluice("topic create copy -p 1")
	c.Sluice("mirror create done --from " + source.Servers())
	c.Sluice("mirror promote done --yes")
	time.Sleep(time.Minute)
	return c, newVisitor(t, "http://"+c.Brokers[1].HTTP())
}

func operations(c *site.Site) []operation {
	return slices.Concat(topicOperations, placementOperations, settingOperations, groupOperations, queueOperations, schemaOperations, accessOperations,
		clusterOperations, mirrorOperations(c.Brokers[2].HTTP()))
}

// aclDeletion follows the link of the only ACL, because that has its id.
func aclDeletion(s *visitor) operation {
	return operation{
		command: "acl delete --principal carol --dry-run", dialog: s.get("/security/acls").link("Delete"),
		want: `User:carol.*Read`,
	}
}

var topicOperations = []operation{{
	command: "topic create n+ --dry-run", dialog: "/topics-new", form: []string{"name=n "},
	route: "POST /topics", body: `{"name": "n "}`, manifest: `topics: [{name: "n "}]`,
	refused: true, want: `INVALID_TOPIC_EXCEPTION|invalid`,
}, {
	command: "topic create n -c retention.bytes=10G --dry-run", dialog: "/topics-new", form: []string{"name=n", "retention.bytes=10G"},
	route: "POST /topics", body: `{"name": "n", "config": {"retention.bytes": "10G"}}`, manifest: `topics: [{name: n, config: {retention.bytes: 10G}}]`,
	refused: true, want: `the unit G is ambiguous`,
}, {
	command: "topic create n -c preallocate=true --dry-run", dialog: "/topics-new", form: []string{"name=n", "settings=preallocate=true"},
	route: "POST /topics", body: `{"name": "n", "config": {"preallocate": "true"}}`,
	want: `preallocate has no effect`,
}, {
	command: "topic create w -c view.source=v -c view.filter=key='k' --dry-run", dialog: "/topics/v/view", form: []string{"name=w", "filter=key='k'"},
	manifest: `views: [{name: w, source: v, filter: "key='k'"}]`,
	refused:  true, want: `v is a view itself`,
}, {
	command: "topic add-partitions t --total 1 --dry-run", dialog: "/topics/t/add-partitions", form: []string{"total=1"},
	route: "POST /topics/t/partitions", body: `{"total": 1}`,
	refused: true, want: `already has 1 partition`,
}, {
	command: "topic trim t --to end --dry-run", dialog: "/topics/t/purge", route: "POST /topics/t/trim", body: `{"to": "end"}`,
	want: `t +0 +3 +3 +0|up to 3 records`, wantJSON: `"from_offset": ?0,\s*"to_offset": ?3`,
}, {
	command: "topic trim t --to @1h --dry-run", dialog: "/topics/t/trim", form: []string{"before=time", "time=1h"},
	route: "POST /topics/t/trim", body: `{"to": "@1h"}`,
	want: `t +0 +0 +0 +3|deletes 0 records from before`, wantJSON: `"from_offset": ?0,\s*"to_offset": ?0`,
}, {
	command: "topic trim t --to 9 --dry-run", dialog: "/topics/t/trim", form: []string{"before=offset", "offset=9"},
	route: "POST /topics/t/trim", body: `{"to": "9"}`,
	refused: true, want: `offset 9 is after the end of t/0`,
}, {
	command: "topic trim v --to end --dry-run", dialog: "/topics/v/purge", route: "POST /topics/v/trim", body: `{"to": "end"}`,
	refused: true, want: `cannot be trimmed: it is a view of t`,
}, {
	command: "topic delete t --dry-run", dialog: "/topics/t/delete", route: "DELETE /topics/t",
	want: `3 records.*\bv\b`, wantJSON: `"records": ?3.*"name": ?"v"`,
}, {
	command: "topic delete kept --dry-run", dialog: "/topics/kept/delete", route: "DELETE /topics/kept",
	refused: true, want: `because it is protected`,
}, {
	command: "produce v", stdin: "a\n", dialog: "/topics/v/produce", form: []string{"value=a"},
	route: "POST /topics/v/records", body: `{"records": [{"value": "a"}]}`,
	refused: true, want: `is a (read-only )?view`,
}}

// placementOperations write to topics that librdkafka has filled. The command has no dry run, so each of its writes has a topic.
var placementOperations = []operation{{
	command: "produce state -J -p -1", stdin: `{"key": "new", "value": "a"}`, dialog: "/topics/state/produce", form: []string{"key=new", "value=a"},
	route: "POST /topics/state/records", body: `{"records": [{"key": "new", "value": "a"}]}`,
	refused: true, warned: []string{"API"}, want: `would not replace those of compacted topic state.*librdkafka`,
}, {
	command: "produce written -K:", stdin: "k1:b\n", dialog: "/topics/state/produce", form: []string{"key=k1", "value=b"},
	route: "POST /topics/state/records", body: `{"records": [{"key": "k1", "value": "b"}]}`,
	refused: true, warned: []string{"command", "API"}, want: `does not replace key "k1" .* has a value in partition \d.*librdkafka`,
}, {
	command: "produce deleted -K: -Z", stdin: "k1:\n", dialog: "/topics/state/produce", form: []string{"key=k1", "tombstone=on"},
	route: "POST /topics/state/records", body: `{"records": [{"key": "k1", "value": null}]}`,
	refused: true, warned: []string{"command", "API"}, want: `does not replace key "k1" .* has a value in partition \d.*librdkafka`,
}}

var settingOperations = []operation{{
	command: "topic alter t -c retention.ms=30ms --dry-run", dialog: "/topics/t/settings/edit?setting=retention.ms", form: []string{"value=30ms"},
	route: "PATCH /topics/t/config", body: `{"retention.ms": "30ms"}`, manifest: `topics: [{name: t, config: {retention.ms: 30ms}}]`,
	want: `older than retention.ms=30 \(30ms; up to 3 records now\)`,
}, {
	command: "topic alter t -c retention.ms=30 --dry-run",
	route:   "PATCH /topics/t/config", body: `{"retention.ms": "30"}`, manifest: `topics: [{name: t, config: {retention.ms: 30}}]`,
	want: `older than retention.ms=30 \(30ms; up to 3 records now\)`,
}, {
	command: "topic alter v -c retention.ms=1h --dry-run", dialog: "/topics/v/settings/edit?setting=retention.ms", form: []string{"value=1h"},
	route: "PATCH /topics/v/config", body: `{"retention.ms": "1h"}`,
	refused: true, want: `is a view`,
}, {
	command: "config set group g consumer.session.timeout.ms=1M --dry-run",
	dialog:  "/groups/settings/edit?name=g&setting=consumer.session.timeout.ms", form: []string{"value=1M"},
	route: "PATCH /groups/g/config", body: `{"consumer.session.timeout.ms": "1M"}`,
	refused: true, want: `the unit M is ambiguous`,
}, {
	command: "config set broker log.retention.ms=1s --dry-run",
	dialog:  "/brokers/settings/edit?name=1&setting=log.retention.ms", form: []string{"value=1s", "scope=all"},
	route: "PATCH /cluster/brokers/all/config", body: `{"log.retention.ms": "1s"}`,
	want: `records of t that are older than retention.ms=1000 \(1s; up to 3 records now\)`,
}, {
	command: "config set broker log.retention.mss=1 --dry-run", route: "PATCH /cluster/brokers/all/config", body: `{"log.retention.mss": "1"}`,
	refused: true, want: `did you mean "log.retention.ms"`,
}}

var groupOperations = []operation{{
	command: "group seek g --to @1h --dry-run", dialog: "/groups/seek?name=g", form: []string{"to=time", "time=1h"},
	route: "POST /groups/g/seek", body: `{"to": "@1h"}`,
	want: `read up to 1 record again and skip 0`, wantJSON: `"from_offset": ?1,\s*"to_offset": ?0`,
}, {
	command: "group delete g --dry-run", dialog: "/groups/delete?name=g", route: "DELETE /groups/g",
	want: `1 (committed )?offset`, wantJSON: `"offsets": ?1`,
}, {
	command: "group delete jobs --dry-run", dialog: "/groups/delete?name=jobs", route: "DELETE /groups/jobs",
	refused: true, want: `queue`,
}, {
	command: "group delete bare --dry-run", dialog: "/groups/delete?name=bare", route: "DELETE /groups/bare",
	refused: true, want: `queue bare has up to 1 unfinished record`,
}, {
	command: "group delete-offsets jobs --topic jobs --dry-run", dialog: "/groups/delete-offsets?name=jobs", form: []string{"topic=jobs"},
	route:   "DELETE /groups/jobs/offsets/jobs",
	refused: true, want: `queue`,
}, {
	command: "group remove-members g --member m --dry-run", dialog: "/groups/remove-members?name=g&member=m",
	refused: true, want: `no member`,
}}

var queueOperations = []operation{{
	command: "queue create q --lock 30 --dry-run", dialog: "/queues/create", form: []string{"name=q", "lock=30"},
	refused: true, want: `expected a duration such as`,
}, {
	command: "queue replay jobs --since 30 --dry-run", dialog: "/queues/replay?name=jobs", form: []string{"since=time", "time=30"},
	refused: true, want: `"30": expected a duration such as 2h`,
}, {
	command: "queue replay jobs --since 2h --dry-run", dialog: "/queues/replay?name=jobs", form: []string{"since=time", "time=2h"},
	want: `up to 1 job since`,
}, {
	command: "queue replay jobs --since @start --dry-run", dialog: "/queues/replay?name=jobs", form: []string{"since=start"},
	want: `up to 1 job`,
}, {
	command: "redrive failing --dry-run", dialog: "/queues/redrive?name=failing",
	want: `1 record`,
}, {
	command: "redrive failing --discard --dry-run", dialog: "/queues/discard?name=failing",
	want: `discards? 1 (dead letter|record)`,
}, {
	command: "queue delete jobs --dry-run", dialog: "/queues/delete?name=jobs", form: []string{},
	refused: true, want: `up to 1 unfinished record`,
}, {
	command: "redrive jobs --filter key= --dry-run", dialog: "/queues/redrive?name=jobs&filter=key%3D",
	refused: true, want: `filter`,
}, {
	command: "redrive jobs --discard --offsets x --dry-run", dialog: "/queues/discard?name=jobs&offsets=x",
	refused: true, want: `offset`,
}}

var schemaOperations = []operation{{
	command: "schema register t-value+ - --type avro", stdin: `"int"`,
	dialog: "/schemas/register", form: []string{"name=t-value ", "type=AVRO", `schema="int"`},
	manifest: `schemas: [{subject: "t-value ", type: avro, schema: '"int"'}]`,
	refused:  true, want: `did you mean "t-value"`,
}, {
	command: "schema check t-value - --type avro", stdin: `"int"`,
	dialog: "/schemas/register", form: []string{"name=t-value", "type=AVRO", `schema="int"`},
	manifest: `schemas: [{subject: t-value, type: avro, schema: '"int"'}]`,
	refused:  true, want: `incompatible with subject "t-value"`,
}, {
	command: "schema register t-value - --type avro --compatibility SOME", stdin: `"string"`,
	dialog: "/schemas/compatibility?name=t-value", form: []string{"level=SOME"}, manifest: `schemas: [{subject: t-value, compatibility: SOME}]`,
	refused: true, want: `compatibility`,
}, {
	command: "schema register t-value+ - --type avro --compatibility NONE", stdin: `"string"`,
	dialog: "/schemas/compatibility?name=t-value+", form: []string{"level=NONE"}, manifest: `schemas: [{subject: "t-value ", compatibility: NONE}]`,
	refused: true, want: `did you mean "t-value"`,
}, {
	command: "schema delete t-value 2 --dry-run", dialog: "/schemas/delete?name=t-value&version=2", form: []string{},
	refused: true, want: `"t-value" has no version 2`,
}}

var accessOperations = []operation{{
	command: "user create User:erin", stdin: "secret", dialog: "/security/password", form: []string{"name=User:erin", "password=a", "repeated=a"},
	refused: true, want: `without the prefix "User:"`,
}, {
	command: "user create erin+", stdin: "secret", dialog: "/security/password", form: []string{"name=erin ", "password=a", "repeated=a"},
	refused: true, want: `did you mean "erin"`,
}, {
	command: "user delete erin --dry-run", dialog: "/security/delete-user?user=erin",
	refused: true, want: `user "erin" does not exist`,
}, {
	command: "user block alice+ --dry-run", dialog: "/security/block", form: []string{"name=alice "}, route: "POST /blocked-users", body: `{"name": "alice "}`,
	want: `no credential.* has the name "alice "`,
}, {
	command: "user unblock alice", dialog: "/security/unblock?user=alice", route: "DELETE /blocked-users/alice",
	refused: true, want: `user "alice" is not blocked`,
}, {
	command: "acl create --principal bob --deny --operation read --topic t+ --dry-run",
	dialog:  "/security/acls/create", form: []string{"principal=bob", "role=custom", "operation=Read", "type=Topic", "resource=t ", "deny=on"},
	manifest: `acls: [{principal: "User:bob", topic: "t ", operations: Read, deny: true}]`,
	refused:  true, want: `did you mean "t"`,
}, {
	command: "acl create --principal bob --consumer --topic t --dry-run",
	dialog:  "/security/acls/create", form: []string{"principal=bob", "role=consumer", "resource=t"},
	want: `also needs Read on that group`,
}, {
	command: "acl delete --principal bob --dry-run", dialog: "/security/acls/delete?id=0",
	refused: true, want: `no ACL|ACL no longer exists`,
}, {
	command: "acl take-over --principal none --dry-run", dialog: "/security/take-over?kind=view&name=none",
	refused: true, want: `nothing matches|work no longer exists`,
}, {
	command: "acl take-over --topic v --dry-run", dialog: "/security/take-over?kind=view&name=v",
	want: `view "?v"?`,
}, {
	command: "quota set user=User:bob producer_byte_rate=1MB",
	dialog:  "/security/quotas/edit", form: []string{"user=User:bob", "quota=producer_byte_rate", "limit=1MB"},
	manifest: `quotas: [{user: "User:bob", producer_byte_rate: 1MB}]`,
	refused:  true, want: `without the prefix "User:"`,
}, {
	command: "quota delete user=alice consumer_byte_rate --dry-run",
	dialog:  "/security/quotas/edit", form: []string{"user=alice", "quota=consumer_byte_rate"},
	refused: true, want: `has no quota "consumer_byte_rate"`,
}, {
	command: "limit set t retention.ms=30d..1h --dry-run",
	dialog:  "/security/limits/edit", form: []string{"prefix=t", "limits=retention.ms=30d..1h"},
	manifest: `limits: [{prefix: t, config: {retention.ms: 30d..1h}}]`,
	refused:  true, want: `its lower end comes first`,
}, {
	command: "limit set sta max_partitions=5 --dry-run",
	dialog:  "/security/limits/edit", form: []string{"prefix=sta", "limits=max_partitions=5"},
	manifest: `limits: [{prefix: sta, max_partitions: 5}]`,
	want:     `have 6 partitions, and its limit is max_partitions=5|max_partitions 6 5`,
}}

var clusterOperations = []operation{{
	command: "partition move t/0 --to 1,9", dialog: "/topics/t/reassign?partition=0", form: []string{"brokers=1,9"},
	refused: true, want: `broker 9.* registered`,
}, {
	command: "partition move t/0 --to 1,9 --dry-run", dialog: "/topics/t/reassign?partition=0", form: []string{"brokers=1,9"},
	refused: true, want: `broker 9 is not registered`,
}, {
	command: "partition move t/7 --cancel --dry-run", dialog: "/topics/t/cancel-reassignment?partition=7",
	refused: true, want: `no partition 7|t/7 does not exist`,
}, {
	command: "topic set-replicas t 5 --dry-run", dialog: "/topics/t/replicas", form: []string{"replicas=5"},
	refused: true, want: `only 3 brokers up`,
}, {
	command: "cluster drain 9 --dry-run", dialog: "/brokers/drain?name=9",
	refused: true, want: `broker 9`,
}, {
	command: "cluster drain 3 --dry-run", dialog: "/brokers/drain?name=3",
	refused: true, warned: []string{"command"}, want: `every eligible broker already has a replica`,
}, {
	command: "txn abort open --dry-run", dialog: "/transactions/end?id=open",
	want: `1 partition|Partitions 1`,
}, {
	command: "txn abort none --yes", dialog: "/transactions/end?id=none",
	refused: true, want: `"none"`,
}}

func mirrorOperations(httpPort string) []operation {
	all := []operation{{
		command: "mirror create m --from " + httpPort, dialog: "/mirrors/create", form: []string{"name=m", "from=" + httpPort},
		refused: true, want: "the source " + regexp.QuoteMeta(httpPort) + " is an HTTP port",
	}, {
		command: "mirror promote m --dry-run", dialog: "/mirrors/promote?name=m", form: []string{},
		refused: true, want: `mirror "m" does not exist`,
	}}
	for _, verb := range []string{"pause", "resume"} {
		all = append(all, operation{
			command: "mirror " + verb + " done", dialog: "/mirrors/" + verb + "?name=done",
			refused: true, want: `mirror done is promoted and cannot copy again`,
		})
	}
	for _, verb := range []string{"pause", "resume", "delete"} {
		all = append(all, operation{
			command: "mirror " + verb + " m", dialog: "/mirrors/" + verb + "?name=m",
			refused: true, want: `mirror "m" does not exist`,
		})
	}
	return all
}
