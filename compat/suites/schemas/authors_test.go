package schemas

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestFollowingHasAnAuthor sets up, stops and resumes the replay of a topic that deletes a subject.
func TestFollowingHasAnAuthor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
		s := site.StartWithRegistry(t, 3, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "sluice.peer.secret.file="+secret)
		const follow = "config set broker sluice.schema.registry.follow.topic=changes"
		s.Expect(1, "reserved", "topic create _sluice_schemas")
		s.Sluice("topic create changes -p 1")
		register(s, registryOf(s), "payments", numbered(1))
		s.Sluice("acl create --principal ANONYMOUS --operation all --topic changes")
		s.Sluice(follow)
		s.Await(`schema_following\s+changes\s+User:ANONYMOUS\s+running`, "acl authors")

		s.Sluice("acl create --principal ANONYMOUS --operation read --deny --topic changes")
		for _, b := range s.Brokers {
			site.Of(t, b).Await("stopped: its author", "acl authors")
		}
		s.Sluice(`produce changes -k {"keytype":"DELETE_SUBJECT","subject":"payments","magic":0}`, `{"subject":"payments","version":1}`)
		site.AwaitOutput(t, s.Leader("changes"), "the replay of topic changes is stopped")
		s.Expect(1, "replay of topic changes is stopped", "cluster health")
		s.Sluice("schema get payments")
		s.Expect(5, "needs Read", follow)

		s.Sluice("acl delete --principal ANONYMOUS --topic changes --yes")
		site.AwaitOutput(t, s.Leader("changes"), "delete version 1, permanent=false")
		s.Eventually(func() error { _, err := s.Match(3, "", "schema get payments"); return err })

		s.Sluice("acl create --principal ANONYMOUS --operation alterconfigs --operation describe --cluster")
		s.Eventually(func() error { _, err := s.Match(5, "needs Alter permission on the cluster", follow); return err })
	})
}

// TestCommandsNameTheTargetOfAnAlias also checks the audit event.
func TestCommandsNameTheTargetOfAnAlias(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1)
		register(s, registryOf(s), "payments", sr.Schema{Schema: `"int"`})
		if status, text, err := site.Request("PUT", strings.TrimPrefix(s.RegistryURLs()[0], "http://")+"/config/trial", `{"alias":"payments"}`); status != 200 {
			t.Fatal(status, text, err)
		}
		s.Expect(4, "trial stands for the subject payments", "schema delete trial --permanent --yes")
		s.Expect(4, "trial stands for the subject payments", "schema delete trial 1 --yes")
		if out := s.Sluice("apply -f -", `schemas: [{subject: trial, type: avro, schema: '"long"'}]`); !strings.Contains(out, "payments (through trial)") {
			t.Errorf("apply does not name the subject that it changes:\n%s", out)
		}
		s.Poll("the audit event names the target", func() bool {
			return regexp.MustCompile(`Subject:payments.*through the alias trial`).MatchString(s.Brokers[0].Output())
		})
	})
}

func TestOwnTopicOpensNoOtherSubject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { guessFields(t, "pay-value", "pay", "*") })
}

func TestOwnTopicOpensNoRecordName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { guessFields(t, "shop.Sale", "shop.Sale", "ANONYMOUS") })
}

// guessFields has a user whose ACLs cover only the topic mine and its view, until a principal may describe the subject's resource.
func guessFields(t *testing.T, subject, resource, principal string) {
	s := site.StartWithRegistry(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	s.Sluice("topic create mine -p 1")
	register(s, registryOf(s), subject, saleSchemas[0])
	register(s, registryOf(s), "mine-shared", sr.Schema{Schema: `"int"`})
	s.Sluice("acl create --principal ANONYMOUS --operation all --topic mine --topic guess")
	s.Sluice("acl create --principal other --operation all --topic mine-shared --topic " + resource)
	s.Expect(5, "needs Write permission on those names",
		"topic alter mine -c confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy")

	s.Sluice("produce mine -k found", string(sale("mine", saleSchemas[0], 1, 7, "c").Value))
	s.Sluice("topic alter mine -c confluent.value.schema.validation=true")
	s.Sluice("topic create guess -c view.source=mine -c view.filter=field('$.total')=7")
	for _, name := range []string{"total", "wrong"} {
		if r := s.Try("get mine 7 --by field:$." + name); r.Stdout != "" || !strings.Contains(r.Stderr, "only other topics have this schema") {
			t.Errorf("guessing the field %s: %+v", name, r)
		}
	}
	if r := s.Try("consume guess -o 0 -e --timeout 1s"); r.Stdout != "" {
		t.Errorf("a view confirms a field: %+v", r)
	}
	s.Sluice("acl create --principal " + principal + " --operation describe --topic " + resource)
	s.Await("total", "get mine 7 --by field:$.total")
	s.Await("total", "consume guess -o 0 -e")
}
