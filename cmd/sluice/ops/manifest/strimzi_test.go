package manifest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

const strimziSample = `apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
  - apiVersion: kafka.strimzi.io/v1beta2
    kind: KafkaTopic
    metadata: {name: shop-orders, labels: {strimzi.io/cluster: main}, finalizers: [strimzi.io/topic-operator]}
    spec:
      topicName: shop_orders
      partitions: 4
      replicas: 3
      config: {retention.ms: 6.048e+08, preallocate: true, min.cleanable.dirty.ratio: 0.25, max.compaction.lag.ms: 9223372036854775807}
    status: {topicName: shop_orders}
  - {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: bare}}
  - {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: offsets}, spec: {topicName: __consumer_offsets}}
  - {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: old, annotations: {strimzi.io/managed: "false"}}}
---
---
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: hidden}}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata: {name: billing}
spec:
  authentication: {type: tls}
  template: {secret: {}}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: shop_, patternType: prefix}, operations: [Read, Describe], host: "*"}
      - {resource: {type: topic, name: shop_cards}, operation: Read, type: deny, host: 192.0.2.1}
      - {resource: {type: group, name: "*", patternType: literal}, operations: [Read, Write]}
      - {resource: {type: transactionalId, name: billing}, operation: All}
      - {resource: {type: cluster}, operation: IdempotentWrite}
  quotas: {producerByteRate: 1, consumerByteRate: 2e+06, requestPercentage: 55, controllerMutationRate: 0.5}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: shop}
spec:
  authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: login, key: password}}}}
  quotas: {producerByteRate: 2}
---
{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {name: ext}, spec: {authentication: {type: tls-external}, quotas: {producerByteRate: 3}}}
---
{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {name: oauth}, spec: {quotas: {producerByteRate: 4}}}
`

func warns(t *testing.T, text string, want ...string) {
	t.Helper()
	f, err := Parse("f", strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Warnings) != len(want) {
		t.Fatalf("want %q, got:\n%v", want, errors.Join(f.Warnings...))
	}
	for i, w := range f.Warnings {
		if !strings.Contains(w.Error(), want[i]) {
			t.Errorf("got %q, want %q", w, want[i])
		}
	}
}

func TestStrimzi(t *testing.T) {
	want := encoded(t, `topics:
  - name: shop_orders
    partitions: 4
    replicas: 3
    config: {retention.ms: 604800000, preallocate: true, min.cleanable.dirty.ratio: 0.25, max.compaction.lag.ms: 9223372036854775807}
  - name: bare
acls:
  - {principal: CN=billing, topic: shop_, prefixed: true, operations: [Read, Describe]}
  - {principal: CN=billing, topic: shop_cards, deny: true, host: 192.0.2.1, operations: Read}
  - {principal: CN=billing, group: "*", operations: Read}
  - {principal: CN=billing, transactional_id: billing, operations: All}
  - {principal: CN=billing, cluster: true, operations: IdempotentWrite}
quotas:
  - {user: CN=billing, producer_byte_rate: 1, consumer_byte_rate: 2000000, request_percentage: 55, controller_mutation_rate: 0.5}
  - {user: shop, producer_byte_rate: 2}
  - {user: CN=ext, producer_byte_rate: 3}
  - {user: oauth, producer_byte_rate: 4}
`)
	if got := encoded(t, strimziSample); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	warns(t, strimziSample, "line 15: the internal topic", `line 16: KafkaTopic "old"`, `line 19: Secret "login" is not applied`,
		"no certificate", "line 26: template", "line 32: Write is not applied", `password of KafkaUser "shop"`, "preallocate has no effect")
}

// Without this Deny, the user could delete every topic.
func TestStrimziKeepsADenyOfDeleteOnTheCluster(t *testing.T) {
	f, err := Parse("f", strings.NewReader(`{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {name: ops}, spec: {authorization: {acls: [
  {resource: {type: cluster}, operations: [All]}, {resource: {type: cluster}, operations: [Delete], type: deny}]}}}`))
	if err != nil || len(f.acls) != 2 {
		t.Fatalf("got %+v, %v", f, err)
	}
	if err := new(planner).checkGrant(t.Context(), nil, f.acls[1]); err != nil {
		t.Error(err)
	}
}

func TestInvalidStrimziFiles(t *testing.T) {
	for _, c := range [][3]string{
		{"topicName: shop_orders\n", "name: x\n", `line 9: unknown key "name" in spec`},
		{"spec:\n  authentication: {type: tls}", "specs:\n  authentication: {type: tls}", `unknown key "specs"`},
		{"apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaUser", "kind: KafkaUser", "line 21: apiVersion is missing"},
		{"{name: bare}", "{}", "line 14: name is missing"},
		{"{name: bare}", "{name: bare, labels: {strimzi.io/cluster: other}}", `clusters "main" and "other"`},
		{"6.048e+08", "9.223372036854776e+18", "line 12: Invalid value"},
		{"kind: KafkaUser", "kind: KafkaUsr", `Strimzi has no kind "KafkaUsr"`},
		{"type: deny", "type: Deny", "line 31: type must be one of allow, deny"},
		{"patternType: prefix", "patternType: prefixed", "line 30: patternType must be one of"},
		{"type: tls}", "type: mtls}", "line 25: type must be one of"},
		{"type: simple", "type: opa", "line 28: type must be one of simple"},
		{"{type: cluster}", "{}", "line 34: type is missing"},
		{"type: transactionalId, name: billing", "type: topic", "line 33: name is missing"},
		{"operation: All", "operation: All, operations: [Write]", "line 33: an ACL has either"},
		{"operation: All", "host: '*'", "line 33: operations is missing"},
		{"requestPercentage", "requestRate", `line 35: unknown key "requestRate"`},
		{"{name: oauth}", "{name: shop}", "also declared in line 37"},
		{strimziSample, "{apiVersion: kafka.strimzi.io/v1, kind: Kafka, metadata: {name: main}}", `Kafka "main" is not applied`},
		{strimziSample, "&a {kind: List, items: [*a]}", "is not applied"},
	} {
		if _, err := Parse("f", strings.NewReader(strings.Replace(strimziSample, c[0], c[1], 1))); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("with %q: got %v, want %q", c[1], err, c[2])
		}
	}
}

func TestFilesOfOtherTools(t *testing.T) {
	for tool, text := range map[string]string{
		"Terraform":    "resource \"kafka_topic\" \"logs\" {\n  name = \"logs\"\n  config = {\n    \"segment.ms\" = \"20000\"\n  }\n}\n",
		"Jikkou":       "apiVersion: kafka.jikkou.io/v1beta2\nkind: KafkaTopic\nmetadata: {name: logs}\nspec: {partitions: 1}\n",
		"JulieOps":     "context: shop\nprojects:\n  - name: orders\n    topics: [{name: logs}]\n",
		"topicctl":     "meta: {name: logs, cluster: main}\nspec: {partitions: 1, replicationFactor: 3}\n",
		"kafka-gitops": "topics:\n  logs:\n    partitions: 6\n    replication: 3\n",
	} {
		if _, err := Parse("f", strings.NewReader(text)); !strings.Contains(fmt.Sprint(err), tool) || !strings.Contains(fmt.Sprint(err), "sluice export") {
			t.Errorf("%s: got %v", tool, err)
		}
	}
}

func TestNamesThatApplyToNobody(t *testing.T) {
	warns(t, sample)
	warns(t, `acls:
  - {principal: "User: bob", topic: t, operations: [Read, Write]}
  - {principal: "${APP_USER}", topic: t, operations: Read}
  - {principal: bob, group: "{{ .Values.group }}", operations: Read}
  - {principal: "team-*", topic: t, operations: Read}
  - {principal: "CN=bob, O=*", topic: t, operations: Read}
quotas:
  - {user: "*", producer_byte_rate: 1}
  - {user: bob, client_id: default, producer_byte_rate: 1}
`, `line 2: user " bob" includes the white space; did you mean "bob"?`, "line 3: user \"${APP_USER}\" is used literally", "line 4: resource",
		"line 5: user", "line 8: the quota applies only to a user", "for every client id, write <default>")
}
