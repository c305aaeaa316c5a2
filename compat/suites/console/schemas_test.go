package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// checkSchemas uses the demo's topics.
func checkSchemas(s *visitor, b *browser) {
	search := func(topic, text string) document {
		return s.get("/topics/" + topic + "?from=oldest&filter=" + url.QueryEscape(text))
	}
	s.get("/topics/customers").want(200, `JSON Schema {"region":`)
	for _, filter := range []string{"json('$.cents') > 100", "value LIKE '%CARD%'", "schema_json('$.cents') > 100"} {
		search("payments", filter).want(200, `Avro {"order":`, "cannot be saved as a view").lacks("Save as view")
	}
	search("payments", `"method":"card"`).want(200, "CARD").lacks("WALLET")
	search("shipments", "ORDER-1003").want(200, "1 record of", `Protobuf {"order":"order-1003"`).lacks("Save as view")
	search("orders", "apac").want(200, `{"status":`)
	search("orders", `"key ="`).want(200, "searched as text")
	search("orders", "jsn('$.total') > 1").want(400, "double quotes")
	search("customers", "schema_json('$.region') = 'eu'").want(200, "Save as view")
	search("orders", "json('$.total') > 1").want(200, "Save as view")
	search("payments", "field('$.methdo') = 'CARD'").want(200, "would be rejected", "does not exist")
	const cards = "field('$.method') = 'CARD'"
	search("payments", cards).want(200, "CARD").follow("Save as view").submit("name=cards", "filter="+cards).want(200)
	s.await("/topics/cards", "CARD").lacks("WALLET")

	s.get("/topics/payments?from=oldest").follow("Produce again").want(200, `{"order":"order-`)
	s.post("/topics/payments/produce", "value={}", "value-encoding=schema:id:4").want(400, "does not match schema 4", "$.order")
	s.post("/topics/payments/produce", "value={}").want(400, "does not start with a schema ID")
	b.open("/topics/shipments/produce")
	b.fill("key=by-hand", `value={"order":"by-hand"}`)
	b.inspect("schemas-produce")
	b.press("Produce record")
	b.sees("Produced to partition")
	b.open("/topics/shipments?filter=by-hand")
	b.sees(`Protobuf {"order":"by-hand"}`)
	b.inspect("schemas-records")

	b.open("/topics/payments/schemas")
	b.press("payments-value")
	b.sees("Changes from version 1 to 2", `+ "name": "currency"`, "compatibility BACKWARD")
	b.inspect("schemas-subject")
	s.get("/schemas/subject?name=payments-value").follow("1").want(200, "Version 1").lacks("currency")
	s.get("/schemas/subject?name=missing").want(404)
	checkSchemaChanges(s, b)
}

func checkSchemaChanges(s *visitor, b *browser) {
	note := func(fields string) string { return `schema={"type":"record","name":"Note","fields":[` + fields + `]}` }
	const text, subject = `{"name":"text","type":"string"}`, "/schemas/subject?name=notes-value"
	b.open("/schemas")
	b.press("Register schema")
	b.fill("name=notes-value", note(text))
	b.inspect("schemas-register")
	b.press("Check compatibility")
	b.sees("This creates the subject notes-value")
	s.get(subject).want(404)
	b.inspect("schemas-register-preview")
	b.press("Register schema")
	b.sees("Registered notes-value version 1")

	required := []string{"name=notes-value", "type=AVRO", note(text + `,{"name":"due","type":"long"}`)}
	s.get(subject).follow("New version").want(200, `"Note"`).submit(required...).want(409, "incompatible", "due")
	s.post("/schemas/register", "name=notes-value", "type=AVRO", note(text)).want(409, "Version 1 of the subject already has")
	s.post("/schemas/register", "name=notes-value", "type=AVRO", "schema={").want(400)
	s.get(subject).follow("Set compatibility").submit("level=NONE").want(200, "compatibility NONE")
	s.post("/schemas/register", required...).want(200, `+ "name": "due"`).submit().want(200, "Version 2")

	s.post("/schemas/register", "name=folder", "type=AVRO", `schema={"type":"array","items":"Note"}`, "references=Note=notes-value@1").submit().want(200)
	s.get(subject).follow("Delete subject").submit().want(409, "cannot be deleted", "refers to it")
	s.post("/schemas/delete?name=folder", "permanent=on").submit("typed=folder").want(200, "Deleted")
	s.get(subject).follow("Delete version").submit().want(200, "soft-deletes").submit().want(200, "Deleted")
	s.get(subject).want(200, "Version 1").lacks("due")
	b.open(subject)
	b.press("Delete subject")
	b.inspect("schemas-delete")
	preview := s.get(subject).follow("Delete subject").submit("permanent=on").want(200, "permanently deletes")
	preview.submit().want(400, "Type notes-value to confirm.")
	preview.submit("typed=notes-value").want(200, "Deleted")
	s.get(subject + "&version=1").want(404)
}

// TestSchemaPermissionsInBubble writes a record whose schema belongs to a topic that the reader cannot describe.
func TestSchemaPermissionsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers, connect := startSecured(t, 3)
		admin, reader := newVisitor(t, "http://"+brokers[0].HTTP()), newVisitor(t, "http://"+brokers[0].HTTP())
		admin.logIn("admin", "secret")
		admin.await("/", "Healthy.", "3 of 3")
		admin.post("/security/password", "name=reader", "password=one", "repeated=one").settles("SCRAM-SHA-256")
		admin.post("/security/acls/create", "principal=reader", "role=consumer", "resource=public").submit().settles("User:reader Allow Read")
		admin.post("/topics-new", "name=public", "partitions=1").want(200)
		registry, err := sr.NewClient(sr.URLs(brokers[0].RegistryURL()), sr.BasicAuth("admin", "secret"), sr.HTTPClient(process.HTTPClient(nil)))
		site.Must(t, err)
		doc, err := json.Marshal(markup)
		site.Must(t, err)
		for _, topic := range []string{"public", "payroll"} {
			text := fmt.Sprintf(`{"type":"record","name":"R","doc":%s,"fields":[{"name":"of_%s","type":"int"}]}`, doc, topic)
			registered, err := registry.CreateSchema(t.Context(), topic+"-value", sr.Schema{Schema: text})
			site.Must(t, err)
			record := &kgo.Record{Topic: "public", Value: []byte{0, 0, 0, 0, byte(registered.ID), 2}}
			site.Must(t, connect(kgo.UnknownTopicRetries(-1)).ProduceSync(t.Context(), record).FirstErr())
		}
		admin.post("/topics/public/produce", "value=plain").want(200)
		admin.await("/topics/public", `Avro {"of_public":1}`, `Avro {"of_payroll":1}`, "no schema plain")

		reader.logIn("reader", "one")
		reader.await("/topics/public", `{"of_public":1}`, "undecodable", "lacks the Describe permission").lacks("payroll")
		for _, filter := range []string{"of_pay", "field('$.of_payroll') = 1"} {
			reader.get("/topics/public?filter="+url.QueryEscape(filter)).want(200, "0 records of", "1 record could not be decoded")
		}
		reader.get("/schemas").want(200, "public-value").lacks("payroll")
		reader.get("/schemas/subject?name=payroll-value").want(403)
		reader.get("/schemas/subject?name=public-value").want(200, "of_public").lacks("<img src=x")

		for body, want := range map[string]int{
			`{"value_schema":"latest","records":[{"value":{"of_public":1}}]}`: http.StatusForbidden, // no Write
			`{"value_schema":"id:2","records":[{"value":{}}]}`:                http.StatusForbidden, // not the error that names the field
		} {
			req, err := http.NewRequest(http.MethodPost, reader.base+"/api/v1/topics/public/records", strings.NewReader(body))
			site.Must(t, err)
			req.SetBasicAuth("reader", "one")
			resp, err := process.HTTPClient(nil).Do(req)
			site.Must(t, err)
			if site.Must(t, resp.Body.Close()); resp.StatusCode != want {
				t.Errorf("%s: got status %d, want %d", body, resp.StatusCode, want)
			}
		}

		// The commands find the registry without DescribeConfigs, and use the Kafka login there.
		password := filepath.Join(t.TempDir(), "password")
		site.Must(t, os.WriteFile(password, []byte("one"), 0o600))
		site.Of(t, brokers...).Expect(0, `{"of_public":1}\n\x00\x00\x00\x00\x02\x02\n`, "consume public -e -q --user reader --password-file "+password)
	})
}
