package cli

import (
	"strings"
	"testing"
	"time"
)

func TestQueue(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("queue") })
}

// startWithACLs starts a broker that allows everything on topics and groups that is not denied.
func startWithACLs(t *testing.T) *fixture {
	f := startIn(t, t.TempDir(), "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	f.ok("", words("acl create --principal ANONYMOUS --operation All --topic * --group *")...)
	f.ok("", words("acl create --principal ANONYMOUS --operation Alter,DescribeConfigs --cluster")...) // All would override a topic's ACLs.
	return f
}

// denied runs a step while an operation on a resource is denied.
func (f *fixture) denied(operation, resource string, step func()) {
	f.t.Helper()
	rule := "--principal ANONYMOUS --operation " + operation + " " + resource
	f.ok("", words("acl create --deny "+rule)...)
	step()
	f.ok("", words("acl delete --yes --permission deny "+rule)...)
}

func (f *fixture) failsWith(command string, code int, text string) {
	f.t.Helper()
	if r := f.run("", words(command)...); r.code != code || !strings.Contains(r.out+r.errOut, text) {
		f.t.Fatalf("%s: exit %d: %s%s\nwant exit %d and %q", command, r.code, r.out, r.errOut, code, text)
	}
}

func TestInterruptedQueueCommandsCanBeRepeated(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithACLs(t)
		for _, topic := range []string{"jobs", "dlq.jobs"} {
			f.denied("DescribeConfigs", "--topic "+topic, func() { f.failsWith("queue create jobs", exitDenied, "DescribeConfigs on topic "+topic) })
		}
		f.denied("DescribeConfigs", "--topic plain", func() { f.failsWith("topic create plain -p 2", 0, "2 partitions, 1 replica") })
		f.ok("", words("topic delete plain --yes")...)
		for _, group := range []string{"sluice-redrive-dlq.jobs", "jobs"} {
			f.denied("Read", "--group "+group, func() { f.failsWith("queue create jobs", exitDenied, "queue jobs is incomplete") })
		}
		f.ok("a\n", "produce", "jobs")
		f.ok("", "queue", "create", "jobs")
		for _, command := range []string{"queue create jobs", "queue delete jobs --force --yes"} {
			f.denied("DescribeConfigs", "--topic jobs", func() { f.failsWith(command, exitDenied, "DescribeConfigs on topic jobs") })
		}
		f.failsWith("queue describe jobs", 0, "lag 1")
		for _, resource := range []string{"--topic dlq.jobs", "--group jobs"} {
			f.denied("Delete", resource, func() { f.failsWith("queue delete jobs --force --yes", exitDenied, "can be repeated") })
		}
		f.ok("", "queue", "delete", "jobs", "--yes")
		if left := f.ok("", words("topic list -o name")...) + f.ok("", words("group list -o name")...) +
			f.ok("", words("config get group jobs -o name")...); left != "" {
			t.Errorf("left behind: %s", left)
		}
	})
}

func TestStuckQueueRespectsACLs(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithACLs(t)
		f.ok("", "queue", "create", "jobs")
		f.ok("", "config", "set", "group", "jobs", "errors.deadletterqueue.topic.name=dlq.secret")
		f.ok("a\n", "produce", "jobs")
		f.ok("", words("consume jobs --share -g jobs --ack reject -n 1")...)
		health := func() string { return f.run("", "cluster", "health").out }
		for deadline := time.Now().Add(time.Minute); !strings.Contains(health(), "dlq.secret"); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("no cause in: %s", health())
			}
		}
		for _, c := range []struct {
			operation, resource string
			named               bool
		}{
			{"DescribeConfigs", "--group jobs", true}, {"Describe", "--topic dlq.secret", true},
			{"Describe", "--group jobs", false}, {"Describe", "--topic jobs", false},
		} {
			f.denied(c.operation, c.resource, func() {
				if got := health(); strings.Contains(got, "dlq.secret") || strings.Contains(got, "cannot write its dead letters") != c.named {
					t.Errorf("without %s on %s: %s", c.operation, c.resource, got)
				}
			})
		}
	})
}

func TestDeadLettersAreTieredWithTheirQueue(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "sluice.remote.url=file://"+t.TempDir())
		tiered := func(topic string) bool {
			return strings.Contains(f.ok("", "config", "get", "topic", topic, "remote.storage.enable"), "true")
		}
		f.ok("", words("queue create jobs")...)
		f.ok("", words("topic delete jobs --yes")...)
		f.ok("", words("group delete jobs --yes")...)
		f.ok("", words("queue create jobs -c remote.storage.enable=true")...)
		f.applies(`queues: [{name: own, config: {remote.storage.enable: "true"}, dead_letter_config: {remote.storage.enable: "false"}}]`, 0, "own")
		if !tiered("dlq.jobs") || !tiered("own") || tiered("dlq.own") {
			t.Errorf("tiered: dlq.jobs %t, own %t, dlq.own %t; want all but the last", tiered("dlq.jobs"), tiered("own"), tiered("dlq.own"))
		}
	})
}
