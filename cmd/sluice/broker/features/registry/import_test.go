package registry

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const proto3 = `syntax = "proto3"; `

// TestImportedSchemasWork imports schemas that other registries accept. Those with a flaw are rejected when they are new.
func TestImportedSchemasWork(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		typ, text string
		flawed    bool
	}{
		{"AVRO", `{"type":"record","name":"R","fields":[{"name":"a","type":"string","default":null}]}`, true},
		{"AVRO", `{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"array","items":"int"},"default":""}]}`, true},
		{"AVRO", `{"type":"record","name":"R","namespace":"my-shop","fields":[{"name":"1 a","type":"int"}]}`, true},
		{"AVRO", `{"type":"enum","name":"E","symbols":["a-b"],"default":"c"}`, true},
		{"AVRO", "// \"R\"\n" + `{"type":"record",/* a */"name":"R","doc":"http://a/*","fields":[]}`, false},
		{"JSON", `{"$schema":"urn:example:1#","type":"object"}`, false},
		{"JSON", `{"$schema":"http://json-schema.org/draft-04/schema#","items":{"required":[],"properties":{"a":{"required":["b","b"]}}}}`, false},
		{"JSON", `{"enum":["a",1,"a"],"type":["string","integer","string"]}`, false},
		{"JSON", `{"properties":{"a":{"$id":"#same"},"b":{"$id":"#same"},"c":{"$id":"c","$schema":"urn:example:1"}}}`, false},
		{"JSON", `{"pattern":"a++"}`, false},
		{"JSON", `{"description":null,"properties":{"a":{"required":true,"examples":"x"}},"items":{"type":["any"]}}`, true},
		{"PROTOBUF", proto3 + `import "gogo.proto"; option (gogo.fast) = true; message M { string a = 1 [(gogo.id) = 1, odd = 2]; }`, true},
		{"PROTOBUF", proto3 + `message M { reserved 1; E a = 1; } enum E { A = 0; B = 0; } service S { rpc R(X) returns (M); }`, true},
	} {
		b, body := newController(t, feature.Level6).broker(t), schema(c.text, `"schemaType":"`+c.typ+`"`)
		if got := b.send("POST /subjects/:.new:s/versions", body); strings.HasPrefix(got, "422") != c.flawed {
			t.Errorf("%s as a new schema: %s", c.text, got)
		} else if strings.Contains(got, "validateNewSchemas") != c.flawed {
			t.Errorf("%s: the response does not name the way out: %s", c.text, got)
		}
		const found = `200 {"subject":"…","version":1,"id":7,`
		b.run(
			step{"PUT /mode/s", `{"mode":"IMPORT"}`, "200"},
			step{"POST /subjects/s/versions", `{"id":7,` + body[1:], found},
			step{"DELETE /mode/s", "", "200"},
			step{"POST /subjects/s", body, found},
			step{"POST /subjects/s/versions", body, found},
			step{"POST /subjects/another/versions", body, found},
			step{"POST /compatibility/subjects/s/versions", body, `200 {"is_compatible":true}`},
			step{"PUT /config/:.lax:", `{"validateNewSchemas":false}`, "200"},
			step{"POST /subjects/:.lax:s/versions", body, "200"},
		)
		if _, err := b.o.Catalog.Local(7, [16]byte{}); err != nil {
			t.Errorf("%s: %v", c.text, err)
		}
	}
}

func TestNewSchemaReferencesFlawedOne(t *testing.T) {
	t.Parallel()
	for _, c := range [][4]string{
		{"AVRO", `{"type":"record","name":"A","fields":[{"name":"a","type":"int","default":null}]}`, `["null","A"]`, record("a", "a")},
		{"AVRO", `{"type":"enum","name":"A","symbols":["a-b"]}`, `["null","A"]`, `{"type":"record","name":"R","fields":[{"name":"a","type":"A","default":1}]}`},
		{"JSON", `{"title":1}`, `{"$ref":"A"}`, `{"allOf":[{"$ref":"A"}],"title":1}`},
		{"PROTOBUF", proto3 + `message A { option (x) = 1; }`, proto3 + `import "A"; message M { A a = 1; }`, proto3 + `import "A"; option (y) = 1;`},
	} {
		typ, references := `"schemaType":"`+c[0]+`"`, `"references":[{"name":"A","subject":"a","version":1}]`
		newController(t, feature.Level6).broker(t).run(
			step{"PUT /mode/a", `{"mode":"IMPORT"}`, "200"},
			step{"POST /subjects/a/versions", schema(c[1], typ, `"id":1`), "200"},
			step{"POST /subjects/good/versions", schema(c[2], typ, references), "200"},
			step{"POST /subjects/bad/versions", schema(c[3], typ, references), failure(42201)},
		)
	}
}

// Release 0.3 stored the first two without a normal form. No release parses the third.
func TestSchemaStoredAsInvalidIsFound(t *testing.T) {
	t.Parallel()
	c := newController(t, feature.Level6)
	texts := [][2]string{
		{"AVRO", `{ "type":"record","name":"R","fields":[{"name":"a","type":"string","default":null}]}`},
		{"JSON", `{ "$schema":"urn:example:1"}`},
		{"JSON", `{ "$ref":"urn:example:1"}`},
	}
	for i, s := range texts {
		id := int32(i + 1)
		c.must(t, meta.ChangeSchemas{
			Schemas: []meta.Schema{{ID: id, GUID: meta.SchemaGUID{byte(id)}, Type: s[0], Text: s[1], Invalid: "invalid"}},
			Added:   []meta.SubjectVersion{{Subject: fmt.Sprint(i), Version: 1, ID: id}},
		})
		body, found := schema("{"+s[1][2:], `"schemaType":"`+s[0]+`"`), fmt.Sprintf(`200 {"subject":"%d","version":1,"id":%d,`, i, id)
		c.broker(t).run(step{fmt.Sprint("POST /subjects/", i), body, found}, step{fmt.Sprint("POST /subjects/", i, "/versions"), body, found})
	}
	parsed := c.broker(t).o.Catalog
	parsed.Recheck(t.Context(), c.image.Schemas())
	if invalid := slices.Collect(parsed.Invalid(c.image.Schemas())); len(invalid) != 1 || invalid[0].ID != 3 {
		t.Errorf("the invalid schemas are %v", invalid)
	}
}

func TestSubjectSelectsContext(t *testing.T) {
	t.Parallel()
	newController(t, feature.Level6).broker(t).run(
		step{"POST /subjects/users-value/versions", schema(`"int"`), "200"},
		step{"POST /subjects/:.a:users-value/versions", schema(`"bytes"`), "200"},
		step{"POST /subjects/:.eu:payments-value/versions", schema(`"long"`), "200"},
		step{"GET /schemas/ids/1/schema?subject=payments-value", "", `200 "long"`},
		step{"GET /schemas/ids/1/schema?subject=users-value", "", `200 "int"`},
		step{"GET /schemas/ids/1/schema?subject=unknown-value", "", `200 "int"`},
		step{"GET /schemas/ids/1/schema?subject=:.:payments-value", "", `200 "int"`},
	)
}

func TestAcceptedSettingsTakeEffect(t *testing.T) {
	t.Parallel()
	reserving := func(names string, fields ...string) string {
		return schema(record(fields...), `"metadata":{"properties":{"confluent:reserved":"`+names+`"}}`)
	}
	newController(t, feature.Level6).broker(t).run(
		step{"PUT /config", `{"validateRules":true}`, failure(42203, "not supported")},
		step{"PUT /config", `{"validateFields":true}`, "200"},
		step{"POST /subjects/s/versions", reserving("b, a", "a"), failure(409, "is reserved")},
		step{"POST /subjects/s/versions", reserving("b", "a"), "200"},
		step{"POST /subjects/s/versions", schema(record("a", "b?")), failure(409, "is reserved")},
		step{"POST /subjects/s/versions", reserving("c", "a"), failure(409, "version 1 reserves")},
		step{"GET /subjects?limit=0", "", `200 ["s"]`},
		step{"PUT /config/:.__GLOBAL:", `{"compatibility":"FULL"}`, "200"},
		step{"GET /config/:.x:s?defaultToGlobal=true", "", `200 {…"FULL"`},
		step{"POST /subjects/:.__GLOBAL:s/versions", schema(`"int"`), failure(42208)},
		step{"PUT /mode/:.__GLOBAL:", `{"mode":"READONLY"}`, "200"},
		step{"POST /subjects/:.x:s/versions", schema(`"int"`), failure(42205)},
		step{"POST /subjects/t/versions", schema(`"int"`), failure(42205)},
	)
}
