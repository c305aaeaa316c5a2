package registry

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func newBroker(t testing.TB) broker { return newController(t, feature.Level6).broker(t) }

const (
	money     = `{"type":"fixed","name":"Money","size":8}`
	priced    = `{"type":"record","name":"P","fields":[{"name":"price","type":"Money"}]}`
	usesMoney = `"references":[{"name":"Money","subject":"money","version":-1}]`
)

func TestRegisterAndRead(t *testing.T) {
	newBroker(t).run(
		step{"GET /subjects", "", "200 []"},
		// The GUID is the MD5 of the text "string", with its quotes.
		step{"POST /subjects/a%2Fb/versions/?normalize=False", schema(`{ "type": "string" }`, `"unknown":1`),
			`200 {"subject":"a/b","version":1,"id":1,"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d","schemaType":"AVRO","schema":"\"string\""}`},
		step{"POST /subjects/b/versions", schema(`"string"`), `200 {"subject":"b","version":1,"id":1,`},
		step{"POST /subjects/b/versions", schema(`"string"`), `200 {"subject":"b","version":1,"id":1,`},
		step{"POST /subjects/b", schema(`{"type":"string"}`), `200 {"subject":"b","version":1,"id":1,`},
		step{"POST /subjects/b", schema(`"int"`), failure(40403)},
		step{"POST /subjects/c", schema(`"int"`), failure(40401)},
		step{"GET /subjects?offset=1&limit=1", "", `200 ["b"]`},
		step{"GET /subjects?subjectPrefix=a&limit=-1", "", `200 ["a/b"]`},
		step{"GET /subjects/b/versions/latest/schema", "", `200 "string"`},
		step{"GET /subjects/b/versions/2", "", failure(40402)},
		step{"GET /subjects/b/versions/0", "", failure(42202)},
		step{"GET /schemas/ids/1?subject=view-value&fetchMaxId=true", "", `200 {"id":1,…"maxId":1}`},
		step{"GET /schemas/ids/1/versions", "", `200 [{"subject":"a/b","version":1},{"subject":"b","version":1}]`},
		step{"GET /schemas/ids/1/subjects", "", `200 ["a/b","b"]`},
		step{"GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids", "", `200 [{"context":".","id":1}]`},
		step{"GET /schemas/guids/x", "", failure(40403)},
		step{"GET /schemas/ids/4294967297", "", failure(40403)},
		step{"GET /schemas?latestOnly=true", "", `200 [{"subject":"a/b",…{"subject":"b",`},
		step{"GET /associations/resources/-/orders", "", failure(404)},
		step{"PUT /subjects", "", failure(405)},
		step{"POST /subjects/b/versions", `{"schema":{}}`, failure(400)},
		step{"POST /subjects/b/versions", `{}`, failure(42201, "empty")},
		step{"POST /subjects/b/versions", schema(`{"type":"nothing"}`), failure(42201, "nothing")},
		step{"POST /subjects/b/versions", schema(`{}`, `"schemaType":"XML"`), failure(42201, "XML")},
		step{"POST /subjects/b/versions", schema(strings.Repeat(" ", 1<<20) + `"int"`), failure(42209)},
		step{"POST /subjects/b/versions", strings.Repeat(" ", 5<<20), failure(42209)},
		step{"POST /subjects/a%0Ab/versions", schema(`"int"`), failure(42208)},
		step{"POST /subjects/:.x:/versions", schema(`"int"`), failure(42208)},
	)
}

func TestNormalize(t *testing.T) {
	first, second := schema(`{"type":"object","title":"T"}`, `"schemaType":"JSON"`), schema(`{"title":"T","type":"object"}`, `"schemaType":"JSON"`)
	newBroker(t).run(
		step{"POST /subjects/a/versions", first, `200 …"id":1,`},
		step{"POST /subjects/a/versions?normalize=true", second, `200 …"version":1,"id":1,`},
		step{"PUT /config/b", `{"normalize":true}`, `200 {"normalize":true}`},
		step{"POST /subjects/b/versions", second, `200 …"id":1,`},
		step{"POST /subjects/c/versions", second, `200 …"id":2,`},
	)
}

func TestCompatibilityLevels(t *testing.T) {
	newBroker(t).run(
		step{"POST /compatibility/subjects/s/versions/latest", schema(record("a")), `200 {"is_compatible":true}`},
		step{"POST /compatibility/subjects/s/versions/1", schema(record("a")), failure(40402)},
		step{"POST /subjects/s/versions", schema(record("a")), "200"},
		step{"POST /subjects/s/versions", schema(record("a", "b")), failure(409, "BACKWARD", "version 1", "$.b", "default")},
		step{"POST /compatibility/subjects/s/versions?verbose=true", schema(record("a", "b")), `200 {"is_compatible":false,"messages":["version 1: $.b`},
		step{"POST /subjects/s/versions", schema(record("a", "b?")), `200 …"version":2`},
		step{"POST /compatibility/subjects/s/versions", schema(record("a", "b")), `200 {"is_compatible":true}`},
		step{"GET /config/s", "", failure(40408)},
		step{"GET /config/s?defaultToGlobal=true", "", `200 {"compatibilityLevel":"BACKWARD"}`},
		step{"PUT /config", `{"compatibility":"backward_transitive"}`, `200 {"compatibility":"BACKWARD_TRANSITIVE"}`},
		step{"POST /subjects/s/versions", schema(record("a", "b")), failure(409, "version 1")},
		step{"PUT /config/s", `{"compatibility":"FORWARD"}`, "200"},
		step{"POST /subjects/s/versions", schema(record("b")), failure(409, "$.a")},
		step{"POST /subjects/s/versions", schema(record("a", "b")), `200 …"version":3`},
		step{"POST /subjects/s/versions", schema(`{}`, `"schemaType":"JSON"`), failure(409, "JSON", "AVRO")},
		step{"PUT /config/s", `{"compatibility":"SIDEWAYS"}`, failure(42203)},
		step{"PUT /config/s", `{}`, failure(42203)},
		step{"DELETE /config/s", "", `200 {"compatibilityLevel":"FORWARD"}`},
		step{"DELETE /config", "", `200 {"compatibilityLevel":"BACKWARD_TRANSITIVE"}`},
		step{"GET /config", "", `200 {"compatibilityLevel":"BACKWARD"}`},
	)
}

func TestDeletion(t *testing.T) {
	newBroker(t).run(
		step{"POST /subjects/s/versions", schema(record("a")), "200"},
		step{"POST /subjects/s/versions", schema(record("a", "b?")), "200"},
		step{"PUT /config/s", `{"compatibility":"FULL"}`, "200"},
		step{"DELETE /subjects/s/versions/2?permanent=true", "", failure(40407)},
		step{"DELETE /subjects/s/versions/latest", "", "200 2"},
		step{"DELETE /subjects/s/versions/2", "", failure(40406)},
		step{"GET /subjects/s/versions/2", "", failure(40402)},
		step{"GET /subjects/s/versions/2?deleted=true", "", `200 …"deleted":true}`},
		step{"GET /subjects/s/versions?deletedOnly=true", "", "200 [2]"},
		step{"GET /schemas/ids/2", "", "200"},
		step{"POST /subjects/s/versions", schema(record("a", "b?")), `200 …"version":3,"id":2,`},
		step{"DELETE /subjects/s?permanent=true", "", failure(40405)},
		step{"DELETE /subjects/s", "", "200 [1,3]"},
		step{"DELETE /subjects/s", "", failure(40404)},
		step{"GET /subjects", "", "200 []"},
		step{"GET /subjects?deleted=true", "", `200 ["s"]`},
		step{"DELETE /subjects/s?permanent=true", "", "200 [1,2,3]"},
		step{"DELETE /subjects/s", "", failure(40401)},
		step{"GET /config/s", "", failure(40408)},
		step{"GET /schemas/ids/2", "", failure(40403)},
		step{"POST /subjects/s/versions", schema(record("a")), `200 …"version":1,"id":3,`},
	)
}

func TestReferences(t *testing.T) {
	newBroker(t).run(
		step{"POST /subjects/p/versions", schema(priced, usesMoney), failure(42201, "money", "Register")},
		step{"POST /subjects/money/versions", schema(money), "200"},
		step{"POST /subjects/p/versions", schema(priced, usesMoney), `200 …"references":[{"name":"Money","subject":"money","version":1}]`},
		step{"POST /subjects/p", schema(strings.Replace(priced, `"Money"`, money, 1)), `200 …"id":2,`},
		step{"GET /subjects/money/versions/1/referencedby", "", "200 [2]"},
		step{"DELETE /subjects/money", "", failure(42206, "id 2")},
		step{"DELETE /subjects/p", "", "200"},
		step{"DELETE /subjects/money", "", "200"},
		step{"POST /subjects/q/versions", schema(priced, strings.Replace(usesMoney, "-1", "1", 1)), failure(42201, "deleted")},
		step{"DELETE /subjects/money?permanent=true", "", failure(42206, "permanently")},
	)
}

func TestModesAndImport(t *testing.T) {
	newBroker(t).run(
		step{"POST /subjects/s/versions", schema(`"int"`), "200"},
		step{"POST /subjects/s/versions", schema(`"long"`, `"id":7`), failure(42205, "IMPORT")},
		step{"GET /mode/s", "", failure(40409)},
		step{"PUT /mode", `{"mode":"READONLY"}`, `200 {"mode":"READONLY"}`},
		step{"POST /subjects/s/versions", schema(`"int"`), "200"},
		step{"POST /subjects/s/versions", schema(`"long"`), failure(42205, "read-only")},
		step{"DELETE /subjects/s", "", failure(42205)},
		step{"PUT /config", `{"compatibility":"NONE"}`, failure(42205)},
		step{"PUT /mode/t", `{"mode":"READWRITE"}`, "200"},
		step{"PUT /mode", `{"mode":"READONLY_OVERRIDE"}`, "200"},
		step{"POST /subjects/t/versions", schema(`"long"`), failure(42205)},
		step{"PUT /mode", `{"mode":"OFF"}`, failure(42204)},
		step{"PUT /mode", `{"mode":"IMPORT"}`, failure(42205, "force")},
		step{"PUT /mode?force=true", `{"mode":"IMPORT"}`, "200"},
		step{"POST /subjects/s/versions", schema(`"long"`), failure(42205, "send an id")},
		step{"POST /subjects/s/versions", schema(`"long"`, `"id":1`), failure(42205, "never rebound")},
		step{"POST /subjects/s/versions", schema(`"long"`, `"id":9,"version":1`), failure(42205, "has id 1")},
		step{"POST /subjects/s/versions", schema(`{ "type": "string" }`, `"id":70,"version":5`), `200 …"version":5,"id":70,…{ \"type\": \"string\" }`},
		step{"POST /subjects/s/versions", schema(`{ "type": "string" }`, `"id":70,"version":5`), `200 …"version":5,"id":70,`},
		step{"POST /subjects/odd/versions", schema(`{"type":"nothing"}`, `"id":71`), `200 …"version":1,"id":71,`},
		step{"DELETE /mode", "", `200 {"mode":"IMPORT"}`},
		step{"POST /subjects/u/versions", schema(`"string"`), `200 …"id":70,`},
		step{"POST /subjects/odd/versions", schema(`"string"`), failure(409, "cannot be parsed")},
		step{"POST /subjects/v/versions", schema(`"long"`), `200 …"id":72,`},
		step{"DELETE /subjects/v", "", "200"},
		step{"DELETE /subjects/v?permanent=true", "", "200"},
		step{"PUT /mode/v", `{"mode":"IMPORT"}`, "200"},
		step{"POST /subjects/v/versions", schema(`"bytes"`, `"id":72`), failure(42205, "never rebound")},
		step{"POST /subjects/v/versions", schema(`"long"`, `"id":72`), `200 …"id":72,`},
	)
}

func TestContextsAndAliases(t *testing.T) {
	newBroker(t).run(
		step{"POST /subjects/s/versions", schema(`"int"`), `200 …"id":1,`},
		step{"POST /subjects/:.x:money/versions", schema(money), `200 …"id":1,`},
		step{"POST /contexts/.x/subjects/p/versions", schema(priced, usesMoney), `200 {"subject":":.x:p","version":1,"id":2,`},
		step{"GET /contexts/.x/schemas/ids/1", "", `200 …Money`},
		step{"GET /schemas/ids/1?subject=:.x:", "", `200 …Money`},
		step{"GET /schemas/ids/2?subject=p", "", `200 …price`},
		step{"GET /schemas/ids/2", "", failure(40403)},
		step{"GET /contexts", "", `200 [".",".x"]`},
		step{"GET /subjects", "", `200 [":.x:money",":.x:p","s"]`},
		step{"GET /subjects?subjectPrefix=:.:", "", `200 ["s"]`},
		step{"GET /contexts/x/subjects", "", `200 [":.x:money",":.x:p"]`},
		step{"DELETE /contexts/.x", "", failure(42211)},
		step{"PUT /config/:.x:", `{"compatibility":"NONE"}`, "200"},
		step{"POST /subjects/:.x:p/versions", schema(`"int"`), `200 …"id":3,`},
		step{"PUT /config/other", `{"alias":"s"}`, `200 {"alias":"s"}`},
		step{"GET /subjects/other/versions/1", "", `200 {"subject":"s",`},
	)
}

func TestMetadataAndRules(t *testing.T) {
	const rule = `"ruleSet":{"domainRules":[{"name":"r","kind":"CONDITION","mode":"WRITE","type":"CEL","expr":"true"}]}`
	newBroker(t).run(
		step{"PUT /config/s", `{"compatibilityGroup":"major","defaultMetadata":{"properties":{"owner":"a"}}}`, "200"},
		step{"POST /subjects/s/versions", schema(record("a"), rule, `"metadata":{"properties":{"major":"1"}}`), `200 …{"major":"1","owner":"a"}`},
		step{"POST /subjects/s/versions", schema(record("a")), `200 …"version":1,`},
		step{"POST /subjects/s", schema(record("a")), `200 …"version":1,`},
		step{"POST /subjects/s/versions", schema(record("a", "b?")), `200 …"version":2,…"major":"1"…"name":"r"`},
		step{"POST /subjects/s/versions", schema(record("c")), failure(409)},
		step{"POST /subjects/s/versions", schema(record("c"), `"metadata":{"properties":{"major":"2"}}`), `200 …"version":3,`},
		step{"POST /subjects/s/versions", `{"ruleSet":{}}`, `200 …"version":4,…"owner":"a"}},"schema":…\"c\"`},
		step{"GET /subjects/s/metadata?key=major&value=1", "", `200 …"version":2,`},
		step{"GET /subjects/s/metadata?key=major&value=3", "", failure(40403)},
	)
}

func TestUnavailableForChanges(t *testing.T) {
	newController(t, feature.Level5).broker(t).run(
		step{"POST /subjects/s/versions", schema(`"int"`), failure(42205, "sluice cluster upgrade")},
		step{"GET /subjects", "", "200 []"},
	)
	newController(t, feature.Level6).broker(t, func(o *Options) { o.Following = func(*meta.Image) string { return "_schemas" } }).run(
		step{"POST /subjects/s/versions", schema(`"int"`), failure(42205, "follows topic _schemas")},
		step{"PUT /mode", `{"mode":"READWRITE"}`, failure(42205)},
		step{"GET /mode", "", `200 {"mode":"READONLY"}`},
	)
}

func TestLaggingBrokerAndLostResponses(t *testing.T) {
	c := newController(t, feature.Level6)
	one, other := c.broker(t), c.broker(t)
	one.run(step{"POST /subjects/s/versions", schema(record("a")), "200"})
	other.run(step{"GET /schemas/ids/1", "", "200"})
	for _, s := range []step{
		{"POST /subjects/s/versions", schema(record("a", "b?")), `200 …"version":2,"id":2,`},
		{"DELETE /subjects/s/versions/latest", "", "200 2"},
		{"DELETE /subjects/s/versions/2?permanent=true", "", "200 2"},
	} {
		c.lose = kerr.RequestTimedOut
		one.run(s)
	}
	other.run(step{"GET /subjects/s/versions", "", "200 [1]"})
}

// TestConcurrentBrokers registers schemas that are compatible with the first version but not with each other.
func TestConcurrentBrokers(t *testing.T) {
	c := newController(t, feature.Level6)
	brokers := []broker{c.broker(t), c.broker(t), c.broker(t)}
	for round := range 20 {
		subject := fmt.Sprint("/subjects/s", round, "/versions")
		brokers[0].run(step{"POST " + subject, schema(record()), "200"})
		var wg sync.WaitGroup
		for i, b := range brokers {
			wg.Go(func() {
				b.send("POST "+subject, schema(fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"x","type":{"type":"fixed","name":"F","size":%d},"default":%q}]}`,
					i+1, strings.Repeat("x", i+1))))
				b.run(step{fmt.Sprintf("POST /subjects/shared%d-%d/versions", round, i), schema(record(fmt.Sprint("f", round))), "200"})
			})
		}
		wg.Wait()
		brokers[1].run(step{"GET " + subject, "", "200 [1,2]"})
		ids := map[int32]bool{}
		for i := range brokers {
			v, _ := c.image.Schemas().Latest(fmt.Sprintf("shared%d-%d", round, i))
			ids[v.ID] = true
		}
		if len(ids) != 1 {
			t.Fatalf("equal schemas have the ids %v", ids)
		}
	}
}

func TestAuthorization(t *testing.T) {
	c := newController(t, feature.Level6)
	c.must(t, meta.RegisterBroker{ID: 1, Directory: "d", Features: []meta.FeatureRange{
		{Name: "metadata.version", Min: 7, Max: 33}, {Name: feature.Name, Min: 1, Max: int16(feature.Newest())}, {Name: "transaction.version", Max: 2},
	}})
	c.must(t, meta.CreateTopics{Topics: []meta.NewTopic{{Name: "orders", Partitions: 1, Replication: 1}}})
	c.must(t, meta.CreateTopics{Topics: []meta.NewTopic{{Name: "eu", Partitions: -1, Replication: -1,
		Config: []meta.ConfigValue{{Name: "view.source", Value: new("orders")}, {Name: "view.filter", Value: new("key = 'a'")}}}}})
	acls := new(acl.Set)
	allow := func(user string, op acl.Operation, topic string) {
		acls = acls.With(acl.Binding{
			Type: acl.Topic(topic).Type, Name: topic, Pattern: acl.Literal, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow,
		})
	}
	allow("writer", acl.Write, "orders")
	allow("viewer", acl.Read, "eu")
	allow("owner", acl.All, "mine")
	b := c.broker(t, func(o *Options) {
		o.Authorizer = authz.New(config.Authorization{Enabled: true, SuperUsers: []string{"User:admin"}}, func() *acl.Set { return acls }, nil)
	})
	b.run(
		step{"POST /subjects/money/versions", schema(money), "200"},
		step{"POST /subjects/orders-value/versions", schema(priced, usesMoney), "200"},
		step{"POST /subjects/secret/versions", schema(`"int"`), `200 …"id":3,`},
	)
	denied := failure(40301)
	for _, r := range routes {
		path := strings.NewReplacer("{subject}", "secret", "{version}", "1", "{id}", "3", "{context}", ".x",
			"{guid}", c.image.Schemas().ByID("", 3).GUID.String()).Replace(r.pattern)
		want := denied
		switch path {
		case "GET /subjects", "GET /schemas":
			want = "200 []"
		case "GET /contexts", "GET /config", "GET /mode":
			want = "200"
		}
		if r.kind != static {
			b.as("nobody").run(step{path, `{"schema":"\"int\"","mode":"READONLY","compatibility":"NONE"}`, want})
		}
	}
	b.as("viewer").run(
		step{"GET /schemas/ids/2?subject=eu-value", "", "200"},
		step{"GET /schemas/ids/1", "", "200"},
		step{"GET /subjects/money/versions/1", "", "200"},
		step{"GET /schemas/ids/2/subjects", "", "200 []"},
		step{"GET /subjects/orders-value/versions/1", "", denied},
	)
	b.as("writer").run(
		step{"GET /subjects", "", `200 ["orders-value"]`},
		step{"POST /subjects/orders-key/versions", schema(`"long"`), "200"},
		step{"DELETE /subjects/orders-key", "", denied},
		step{"PUT /config/orders-key", `{"compatibility":"NONE"}`, denied},
	)
	b.as("owner").run(
		step{"POST /subjects/mine/versions", schema(`"long"`, `"references":[{"name":"x","subject":"secret","version":1}]`), denied},
		step{"PUT /mode/mine", `{"mode":"IMPORT"}`, denied},
		step{"PUT /config/mine", `{"alias":"secret"}`, denied},
	)
	b.run(step{"PUT /mode/mine-key", `{"mode":"IMPORT"}`, "200"})
	b.as("owner").run(step{"POST /subjects/mine-key/versions", schema(`"long"`, `"id":2147483647`), denied})
}

// FuzzRequests checks that no request makes the registry fail.
func FuzzRequests(f *testing.F) {
	f.Add(uint8(19), "s", "1", schema(priced, usesMoney))
	f.Add(uint8(27), ":.x:", "latest", `{"alias":":.y:z","defaultRuleSet":{"domainRules":[{}]}}`)
	f.Fuzz(func(t *testing.T, route uint8, subject, version, body string) {
		b := newBroker(t)
		b.run(step{"POST /subjects/money/versions", schema(money), "200"})
		request := strings.NewReplacer("{subject}", subject, "{version}", version, "{id}", version).Replace(routes[int(route)%len(routes)].pattern)
		for _, request := range []string{request, "GET /schemas?subjectPrefix=:*:"} {
			if got := b.send(request, body); strings.HasPrefix(got, "5") {
				t.Errorf("%s: %s", request, got)
			}
		}
	})
}
