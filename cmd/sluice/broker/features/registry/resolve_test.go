package registry

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// securedRegistry has ACLs that a test can change.
type securedRegistry struct {
	broker
	c    *controller
	acls *acl.Set
}

func newSecuredRegistry(t *testing.T) *securedRegistry {
	s := &securedRegistry{c: newController(t, feature.Level6), acls: new(acl.Set)}
	s.c.env.Random = rand.Reader
	s.c.must(t, meta.RegisterBroker{ID: 1, Directory: "d", Features: []meta.FeatureRange{
		{Name: "metadata.version", Min: 7, Max: 33}, {Name: feature.Name, Min: 1, Max: int16(feature.Newest())}, {Name: "transaction.version", Max: 2},
	}})
	s.broker = s.c.broker(t, func(o *Options) {
		o.Authorizer = authz.New(config.Authorization{Enabled: true, SuperUsers: []string{"User:admin"}}, func() *acl.Set { return s.acls }, nil)
	})
	return s
}

func (s *securedRegistry) set(user string, permission acl.Permission, op acl.Operation, topic string) {
	s.acls = s.acls.With(acl.Binding{
		Type: acl.TypeTopic, Name: topic, Pattern: acl.Literal, Principal: "User:" + user, Host: "*", Operation: op, Permission: permission,
	})
}

var jobAuthor = &meta.Author{Principal: "User:author"}

func (s *securedRegistry) topic(name string, settings ...string) {
	topic := meta.NewTopic{Name: name, Partitions: -1, Replication: -1, Author: jobAuthor}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		topic.Config = append(topic.Config, meta.ConfigValue{Name: key, Value: &value})
	}
	if _, result, err := s.c.do(meta.CreateTopics{Topics: []meta.NewTopic{topic}}); err != nil || result.(meta.CreateTopicsResult).Topics[0].Err != nil {
		s.t.Fatal(result, err)
	}
}

func (s *securedRegistry) view(name, source string) {
	s.topic(name, "view.source="+source, "view.filter=key = 'a'")
}

func (s *securedRegistry) deadLetters(name string) {
	s.topic(name, "errors.deadletterqueue.group.enable=true")
	s.c.must(s.t, meta.AlterConfigs{Resources: []meta.AlterResource{{Type: meta.ResourceGroup, Name: "pay", DeadLetterAuthor: jobAuthor, Ops: []meta.AlterOp{
		{Name: config.DeadLetterTopicKey, Value: &name}, {Name: config.DeadLetterCopyKey, Value: new("true")},
	}}}})
}

const recordStrategy = "confluent.value.subject.name.strategy=" + string(config.TopicRecordName)

// TestRoutesThroughIndirections sends every route to a subject that stands for another team's. Reads succeed only while the
// indirection is authorized, and no request changes the other subject.
func TestRoutesThroughIndirections(t *testing.T) {
	const body = `{"schema":"{\"type\":\"fixed\",\"name\":\"Secret\",\"size\":1}","mode":"READWRITE","compatibility":"NONE"}`
	for name, via := range map[string]struct {
		topic, suffix string
		setUp         func(*securedRegistry)
	}{
		"alias": {"mine", "-value", func(s *securedRegistry) {
			s.set("user", acl.Allow, acl.Describe, "pay")
			s.run(step{"PUT /config/mine-value", `{"alias":"pay-value"}`, "200"})
		}},
		"view":                 {"mine", "-value", func(s *securedRegistry) { s.view("mine", "pay") }},
		"view and record name": {"mine", "-Secret", func(s *securedRegistry) { s.view("mine", "pay") }},
		"dead letters":         {"dlq.mine", "-value", func(s *securedRegistry) { s.deadLetters("dlq.mine") }},
		"view of dead letters": {"mine", "-value", func(s *securedRegistry) { s.deadLetters("dlq.pay"); s.view("mine", "dlq.pay") }},
	} {
		for _, r := range routes {
			if !strings.Contains(r.pattern, "{subject}") && !strings.Contains(r.pattern, "{id}") {
				continue
			}
			for _, revoked := range []bool{false, true} {
				s := newSecuredRegistry(t)
				s.topic("pay", recordStrategy)
				s.set("author", acl.Allow, acl.All, "*")
				s.set("user", acl.Allow, acl.All, via.topic)
				s.run(step{"POST /subjects/pay" + via.suffix + "/versions", body, "200"})
				if via.setUp(s); revoked {
					s.set("author", acl.Deny, acl.All, "pay")
					s.set("user", acl.Deny, acl.All, "pay")
				}
				state := func() string {
					return s.send("GET /schemas?subjectPrefix=pay", "") + s.send("GET /config/pay"+via.suffix, "")
				}
				before, request := state(), strings.NewReplacer("{subject}", via.topic+via.suffix, "{version}", "1", "{id}", "1").Replace(r.pattern)
				got := s.as("user").send(request, body)
				reads := r.kind != writes && !strings.Contains(request, " /config") && !strings.Contains(request, " /mode")
				switch {
				case state() != before:
					t.Errorf("%s: %s has changed the target: %s", name, request, got)
				case reads && !revoked && (!strings.HasPrefix(got, "200") || name != "alias" && strings.Contains(got, "pay")):
					t.Errorf("%s: %s must succeed without naming the source: %s", name, request, got)
				case reads && revoked && strings.Contains(got, "Secret\\"):
					t.Errorf("%s: %s returns the schema after the revocation: %s", name, request, got)
				}
			}
		}
	}
}

func TestChangesThroughAlias(t *testing.T) {
	s := newSecuredRegistry(t)
	s.set("user", acl.Allow, acl.All, "mine")
	s.run(step{"POST /subjects/pay/versions", schema(`"int"`), "200"})
	s.as("user").run(step{"PUT /config/mine", `{"alias":"pay"}`, failure(40301, "Write permission on Topic:pay")})
	s.set("user", acl.Allow, acl.Write, "pay")
	s.as("user").run(
		step{"PUT /config/mine", `{"alias":"pay"}`, "200"},
		step{"POST /subjects/mine/versions", schema(`"long"`), `200 {"subject":"pay","version":2,`},
	)
	s.run(
		step{"DELETE /subjects/mine", "", failure(42205, "alias of 'pay'")},
		step{"DELETE /subjects/mine/versions/1", "", failure(42205, "alias of 'pay'")},
	)
}

func TestTopicCoversTheSubjectsOfItsStrategy(t *testing.T) {
	s := newSecuredRegistry(t)
	s.topic("orders", recordStrategy)
	s.topic("orders-eu", recordStrategy)
	s.topic("plain")
	s.set("producer", acl.Allow, acl.Write, "orders")
	s.set("producer", acl.Allow, acl.Write, "plain")
	s.set("producer", acl.Deny, acl.Write, "orders-Refund")
	s.set("named", acl.Allow, acl.Write, "orders-Order")
	s.set("denied", acl.Allow, acl.Write, "*")
	s.set("denied", acl.Deny, acl.Write, "orders")
	for _, c := range [][3]string{
		{"producer", "orders-Order", "200"}, {"producer", "orders-com.shop.Order", "200"}, {"named", "orders-Order", "200"},
		{"producer", "orders-eu", "403"}, {"producer", "orders-eu-Order", "403"}, {"producer", "orders-eu-value", "403"},
		{"producer", "orders-Refund", "403"}, {"producer", "plain-Order", "403"}, {"denied", "orders-Order", "403"},
	} {
		s.as(c[0]).run(step{"POST /subjects/" + c[1] + "/versions", schema(`"int"`), c[2]})
	}
}
