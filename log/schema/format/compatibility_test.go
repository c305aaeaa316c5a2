package format

import (
	"strings"
	"testing"
)

// change lists a part of a message for each direction, or nothing if the direction is compatible.
type change struct{ previous, next, backward, forward string }

func checkChanges(t *testing.T, typ Type, policy Policy, wrap func(string) string, changes []change) {
	t.Helper()
	for _, c := range changes {
		previous, next := mustParse(t, typ, wrap(c.previous)), mustParse(t, typ, wrap(c.next))
		for direction, want := range map[Direction]string{Backward: c.backward, Forward: c.forward, Full: max(c.backward, c.forward)} {
			if got := strings.Join(Check(next, previous, direction, policy), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%.300s to %.300s, direction %d:\ngot  %s\nwant %s", c.previous, c.next, direction, got, want)
			}
		}
	}
}

func unchanged(text string) string { return text }

func TestChangeOfFormat(t *testing.T) {
	if got := Check(mustParse(t, JSON, `{}`), mustParse(t, Avro, `"int"`), Backward, Strict); len(got) != 1 || !strings.Contains(got[0], "another subject") {
		t.Errorf("got %q", got)
	}
}

func TestAvroCompatibility(t *testing.T) {
	const a = `{"name":"a","type":"int"}`
	checkChanges(t, Avro, Strict, avroRecordOf, []change{
		{a, a + `,{"name":"b","type":"int","default":1}`, "", ""},
		{a, a + `,{"name":"b","type":["null","int"]}`, "$.b: the field has no default in the new schema, and the old schema does not write it; give it a default", ""},
		{a, `{"name":"b","type":"int","aliases":["a"]}`, "", "$.a: the field has no default in the old schema"},
		{a + `,{"name":"b","type":"int"}`, `{"name":"b","type":"int","aliases":["a"]}`, "matches both", "$.a"},
		{a, `{"name":"a","type":"long"}`, "", "$.a: the new schema writes long, which the old schema cannot read as int; keep the old type"},
		{`{"name":"n","type":["null","R"]},` + a, `{"name":"n","type":["null","R"]},{"name":"a","type":"double"}`, "", "$.a"},
	})
	checkChanges(t, Avro, Strict, unchanged, []change{
		{`"string"`, `"bytes"`, "", ""},
		{`"int"`, `["null","float"]`, "", "writes null"},
		{`{"type":"array","items":"int"}`, `{"type":"array","items":"string"}`, "$[*]", "$[*]"},
		{`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["A"]}`, "symbol B", ""},
		{`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, "", ""},
		{`{"type":"fixed","name":"p.F","size":1}`, `{"type":"fixed","name":"q.F","size":1}`, "", ""},
		{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"G","size":1,"aliases":["F"]}`, "", "keep the name"},
		{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":2}`, "keep the size", "keep the size"},
		{`["null",` + avroRecordOf("") + `]`, `["null",` + avroRecordOf(a) + `]`, "$.a: the field has no default", ""},
		{
			`{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`, `{"type":"bytes","logicalType":"decimal","precision":5,"scale":3}`,
			"decimal(5,2)", "decimal(5,3)",
		},
	})
}

func TestProtobufCompatibility(t *testing.T) {
	message := func(body string) string {
		return proto3 + "enum E { Z = 0; } message A {} message B {} message M { " + body + " }"
	}
	checkChanges(t, Protobuf, Strict, message, []change{
		{`int32 a = 1;`, `int32 renamed = 1; string b = 2;`, "", ""},
		{`int32 a = 1; bool b = 2; sint32 c = 3; fixed64 d = 4; string e = 5;`, `E a = 1; uint64 b = 2; sint64 c = 3; sfixed64 d = 4; bytes e = 5;`, "", ""},
		{`int32 a = 1;`, `sint32 a = 1;`, "M.a (field 1): the type is int32 in the old schema and sint32 in the new schema; keep this field", "M.a"},
		{`float a = 1;`, `fixed32 a = 1;`, "the type is float", "the type is fixed32"},
		{`A a = 1;`, `B a = 1;`, "the type is A", "the type is B"},
		{`A a = 1;`, `bytes a = 1;`, "the type is A", "the type is bytes"},
		{`int32 a = 1;`, `optional int32 a = 1;`, "", ""},
		{`int32 a = 1;`, `repeated int32 a = 1;`, "repeated in only one", "repeated in only one"},
		{`string a = 1; A b = 2;`, `repeated string a = 1; repeated A b = 2;`, "", ""},
		{`map<string, int32> a = 1;`, `map<string, int64> b = 1;`, "", ""},
		{`map<string, int32> a = 1;`, `map<string, A> a = 1;`, "M.AEntry.value", "M.AEntry.value"},
		{`message N {}`, ``, "M.N: the message is in the old schema", ""},
		{`int32 a = 1;`, `oneof o { int32 a = 1; int32 b = 2; }`, "", ""},
		{`int32 a = 1; int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, "M.b (field 2): the old schema can set it together with a", ""},
		{`oneof o { int32 a = 1; } int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, "has both in oneof o", "is in oneof o"},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `oneof p { int32 a = 1; int32 b = 2; }`, "", ""},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `oneof o { int32 a = 1; }`, "M.b (field 2): the field is in oneof o", ""},
	})
	checkChanges(t, Protobuf, Strict, unchanged, []change{
		{proto3 + `package a;`, proto3 + `package b;`, "keep the package", "keep the package"},
		{`syntax = "proto2"; message M {}`, `syntax = "proto2"; message M { required int32 a = 1; }`, "required only in the new", "required only in the new"},
	})
	const text = proto3 + `import "a.proto"; message M { A a = 1; }`
	previous := mustParse(t, Protobuf, text, Reference{"a.proto", proto3 + `message A { int32 x = 1; }`})
	next := mustParse(t, Protobuf, text, Reference{"a.proto", proto3 + `message A { string x = 1; }`})
	if got := Check(next, previous, Backward, Strict); len(got) != 1 || !strings.HasPrefix(got[0], "A.x") {
		t.Errorf("a changed reference: got %q", got)
	}
}

func TestJSONCompatibility(t *testing.T) {
	const (
		open     = `{"properties":{"a":{"type":"string"}}}`
		openB    = `{"properties":{"a":{"type":"string"},"b":{"type":"string"}}}`
		closed   = `{"additionalProperties":false,"properties":{"a":{"type":"string"}}}`
		closedB  = `{"additionalProperties":false,"properties":{"a":{"type":"string"},"b":{"type":"string"}}}`
		requireB = `{"additionalProperties":false,"required":["b"],"properties":{"a":{"type":"string"},"b":{"type":"string"}}}`
		draft    = `"$schema":"https://json-schema.org/draft/2020-12/schema",`
	)
	checkChanges(t, JSON, Strict, unchanged, []change{
		{open, openB, "$.b: only the new schema declares the property, and the old schema's object is open", ""},
		{openB, open, "", "keep the property, or set compatibilityPolicy to LENIENT"},
		{closed, closedB, "", "$.b: only the new schema declares the property, and the old schema's object is closed"},
		{open, closed, "additionalProperties", ""},
		{closedB, requireB, `$.b: the new schema requires the property, and the old schema does not; leave it out of "required"`, ""},
		{open, `{"properties":{"a":{"type":"string","description":"d"},"b":{"title":"any"}}}`, "", ""},
		{`{"type":"integer"}`, `{"type":"number"}`, "", "allows number, and the old schema only integer"},
		{`{"type":["string","null"]}`, `{"oneOf":[{"type":"null"},{"type":"string"}]}`, "", ""},
		{`{"anyOf":[{"type":"string"}]}`, `{"anyOf":[{"type":"integer"},{"type":"string"}]}`, "", "no branch"},
		{`{"anyOf":[{"minimum":1},{"maximum":5}]}`, `{"oneOf":[{"minimum":1},{"maximum":5}]}`, "oneOf", ""},
		{`{"enum":["a"]}`, `{"enum":["a","b"]}`, "", `the value "b"`},
		{`{"enum":["a",1.0]}`, `{"type":["string","integer"],"maxLength":1}`, "", "enum or const"},
		{`{"minimum":1,"maximum":5}`, `{"exclusiveMinimum":0,"maximum":5}`, "", "minimum of the old schema"},
		{`{"type":"integer","exclusiveMinimum":0}`, `{"type":"integer","minimum":1,"multipleOf":0.5}`, "", ""},
		{`{"multipleOf":4}`, `{"multipleOf":2}`, "", "multipleOf"},
		{`{"maxLength":5,"minItems":2}`, `{"maxLength":4,"minItems":1}`, "maxLength", "minItems"},
		{`{"pattern":"a"}`, `{"format":"email"}`, "format", `pattern "a"`},
		{`{"items":[{"type":"string"}],"additionalItems":false}`, `{"items":{"type":"string"}}`, "", "$[*]"},
		{`{"items":[{"type":"string"}]}`, `{` + draft + `"prefixItems":[{"type":"string"}]}`, "", ""},
		{`{"additionalProperties":{"type":"integer"}}`, `{"additionalProperties":{"type":"number"}}`, "", "$[*]: the new schema allows number"},
		{`{"patternProperties":{"^x":{"type":"integer"}}}`, `{"properties":{"x1":{"type":"number"}}}`, "", "patternProperties"},
		{`{"dependencies":{"a":["b","c"]}}`, `{"dependencies":{"a":["b"]}}`, "", "$.a: a dependency"},
		{`{"allOf":[{"required":["a"]},` + open + `]}`, `{"required":["a"],"properties":{"a":{"type":"string"}}}`, "", ""},
		{`{"not":{"const":1},"minimum":1}`, `{"not":{"const":1}}`, "", "minimum"},
		{`{"if":{"required":["a"]},"then":{"required":["b","c"]}}`, `{"if":{"required":["a"]},"then":{"required":["b"]}}`, "", "$.c"},
		{`{"properties":{"n":{"$ref":"#"},"v":{"type":"integer"}}}`, `{"properties":{"n":{"$ref":"#"},"v":{"type":"number"}}}`, "", "$.v"},
		{`{}`, `{"anyOf":[{"$ref":"#"}]}`, "$", ""},
		{
			`{` + draft + `"allOf":[` + open + `],"unevaluatedProperties":false}`, `{` + draft + `"title":"t","allOf":[` + open + `],"unevaluatedProperties":false}`,
			"", "",
		},
		{
			`{` + draft + `"allOf":[` + open + `],"unevaluatedProperties":false}`,
			`{` + draft + `"allOf":[{"$ref":"#/$defs/b"}],"$defs":{"b":` + openB + `},"properties":{"c":{}},"unevaluatedProperties":false}`, "", "is closed",
		},
		{`{` + draft + `"contains":{"const":1},"minContains":3,"maxContains":4}`, `{` + draft + `"contains":{"const":1},"maxContains":5}`, "", "contains"},
	})
	checkChanges(t, JSON, Lenient, unchanged, []change{
		{open, openB, "", ""},
		{closed, closedB, "", ""},
		{closed, requireB, "requires the property", "is closed"},
		{open, `{"properties":{"a":{"type":"integer"}}}`, "$.a", "$.a"},
	})
}

func TestCheckBoundsItsWork(t *testing.T) {
	// The writer has 2^40 cases.
	unions := `{"type":"object","allOf":[` + repeatf(40, `{"anyOf":[{"required":["a<i>"]},{"required":["b<i>"]}]}`, ",") + `]}`
	got := Check(mustParse(t, JSON, `{"type":"object"}`), mustParse(t, JSON, unions), Backward, Strict)
	if len(got) != 1 || !strings.Contains(got[0], "too complex") {
		t.Errorf("got %q", got)
	}
	wide := mustParse(t, Avro, avroRecordOf(repeatf(1000, `{"name":"f<i>","type":"int"}`, ",")))
	if got := Check(wide, mustParse(t, Avro, avroRecordOf("")), Backward, Strict); len(got) != maxMessages {
		t.Errorf("got %d messages", len(got))
	}
}
