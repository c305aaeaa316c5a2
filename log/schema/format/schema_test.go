package format

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

const proto3 = `syntax = "proto3"; `

func mustParse(t testing.TB, typ Type, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(typ, text, references)
	if err == nil {
		err = s.Flaw()
	}
	if err != nil {
		t.Fatalf("Parse(%.2000s): %v", text, err)
	}
	return s
}

// wantError expects no error if want is empty.
func wantError(t testing.TB, input string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%.300s: got error %v, want %q", input, err, want)
	}
}

func repeatf(n int, pattern, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.NewReplacer("<i>", fmt.Sprint(i+1), "<next>", fmt.Sprint(i+2)).Replace(pattern)
	}
	return strings.Join(parts, separator)
}

func TestCanonicalAndNormalizedText(t *testing.T) {
	for _, c := range []struct {
		typ                               Type
		text, canonical, normalized, name string
	}{
		{Avro, `{"type": "string"}`, `"string"`, `"string"`, ""},
		{
			Avro,
			`{"z":1e7,"a":"<\u001f","fields":[{"default":1.50,"type":"double","name":"x","order":"ascending"},
				{"name":"next","type":["null","p.R"]},{"name":"e","type":{"type":"enum","name":"E","namespace":"p","symbols":["A"]}}],
				"doc":"d","name":"p.R","type":"record"}`,
			`{"type":"record","name":"R","namespace":"p","doc":"d","fields":[{"name":"x","type":"double","default":1.5},` +
				`{"name":"next","type":["null","R"]},{"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}}],"z":1.0E7,"a":"<\u001F"}`,
			`{"type":"record","name":"R","namespace":"p","doc":"d","fields":[{"name":"x","type":"double","default":1.5},` +
				`{"name":"next","type":["null","R"]},{"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}}],"a":"<\u001F","z":1.0E7}`,
			"p.R",
		},
		{JSON, `{ "title": "T", "minimum": 1.50 }`, `{"title":"T","minimum":1.50}`, `{"minimum":1.50,"title":"T"}`, "T"},
		{
			Protobuf,
			proto3 + "package p; // comment\n message B { .p.A a = 2; int32 n = 1; } message A {}",
			"syntax = \"proto3\";\npackage p;\nmessage B {\n  A a = 2;\n  int32 n = 1;\n}\nmessage A {\n}\n",
			"syntax = \"proto3\";\npackage p;\nmessage B {\n  int32 n = 1;\n  .p.A a = 2;\n}\nmessage A {\n}\n",
			"p.B",
		},
	} {
		s := mustParse(t, c.typ, c.text)
		if s.Canonical() != c.canonical || s.Normalized() != c.normalized || s.RecordName() != c.name {
			t.Errorf("%s:\ncanonical  %s\nnormalized %s\nname %q", c.text, s.Canonical(), s.Normalized(), s.RecordName())
		}
		if mustParse(t, c.typ, c.canonical).Identity() != s.Identity() {
			t.Errorf("%s: the canonical text has another identity", c.text)
		}
	}
}

func TestAvroReferences(t *testing.T) {
	const id = `{"type":"fixed","name":"Id","namespace":"q","size":2}`
	const user = `{"type":"record","name":"User","namespace":"p","fields":[{"name":"id","type":"q.Id"}]}`
	const order = `{"type":"record","name":"Order","fields":[{"name":"user","type":"p.User"},{"name":"id","type":"q.Id"}]}`
	s := mustParse(t, Avro, order, Reference{"p.User", user}, Reference{"q.Id", id})
	if s.Canonical() != order {
		t.Errorf("canonical text: %s", s.Canonical())
	}
	inlined := strings.Replace(order, `"p.User"`, strings.Replace(user, `"q.Id"`, id, 1), 1)
	if mustParse(t, Avro, inlined).Identity() != s.Identity() {
		t.Error("inlining the references changed the identity")
	}
	if fields := s.Avro().Fields; fields[0].Type.Fields[0].Type != fields[1].Type || fields[1].Type.Size != 2 {
		t.Error("the uses of q.Id do not share its definition")
	}
}

var protobufFiles = []string{
	proto3 + `package p; import "google/type/money.proto"; import "confluent/meta.proto"; import "google/protobuf/timestamp.proto";
	option java_package = "x"; option (confluent.file_meta).doc = "f";
	enum E { Z = 0; B = 2; A = 1; reserved 5, 7 to 9; }
	message M { message First {} map<string, First> z = 9; message Second {} map<int32, E> a = 1; message Third {}
		optional int32 o = 2; oneof k { string s = 7 [json_name = "S"]; google.type.Money m = 3; }
		google.protobuf.Timestamp t = 4 [deprecated = true, (confluent.field_meta) = {doc: "d", params: [{key: "b", value: "1"}, {key: "a", value: "2"}]}];
		reserved "old"; }
	service S { rpc Get(M) returns (stream M); }`,
	`syntax = "proto2"; message M { message N {} required string s = 1 [default = "a\n\"b"]; optional group G = 2 { optional double d = 1 [default = inf]; }
		message O {} extensions 100 to 199; } extend M { optional int32 x = 100; }`,
	`edition = "2023"; message M { message N {} int32 a = 1 [features.field_presence = IMPLICIT]; N n = 2 [features.message_encoding = DELIMITED]; }`,
}

func TestProtobufTextAndDescriptorMatch(t *testing.T) {
	for _, text := range protobufFiles {
		s := mustParse(t, Protobuf, text)
		serialized, err := s.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		// A client names the file, and may omit the JSON names.
		b, _ := base64.StdEncoding.DecodeString(serialized)
		var file descriptorpb.FileDescriptorProto
		if err := proto.Unmarshal(b, &file); err != nil {
			t.Fatal(err)
		}
		file.Name, file.MessageType[0].Field[0].JsonName = proto.String("client.proto"), nil
		b, _ = proto.Marshal(&file)
		for _, form := range []string{serialized, base64.StdEncoding.EncodeToString(b), s.Canonical()} {
			// A descriptor counts the map entries that the text of a disputed schema leaves out.
			other := mustParse(t, Protobuf, form)
			if !other.SameDescriptor(s, false) || (other.Identity() == s.Identity()) == other.protobuf.declaresEntries {
				t.Errorf("got\n%s\nwant\n%s", other.Canonical(), s.Canonical())
			}
		}
		for _, form := range []string{s.Canonical(), s.Normalized()} {
			got, want := mustParse(t, Protobuf, form).File().Messages().Get(0).Messages(), s.File().Messages().Get(0).Messages()
			for i := range want.Len() {
				if got.Get(i).Name() != want.Get(i).Name() {
					t.Errorf("message %d is %s, not %s, in\n%s", i, got.Get(i).Name(), want.Get(i).Name(), form)
				}
			}
		}
	}
}

func TestProtobufExplicitMapEntry(t *testing.T) {
	explicit := mustParse(t, Protobuf, proto3+`import "confluent/meta.proto"; message M {
		repeated .M.TagsEntry tags = 1 [(confluent.field_meta) = {doc: "d", tags: ["a"]}]; optional int32 o = 2;
		message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } }`)
	short := mustParse(t, Protobuf, proto3+`import "confluent/meta.proto"; message M {
		map<string, int32> tags = 1 [(confluent.field_meta) = {doc: "d", tags: ["a"]}]; optional int32 o = 2; }`)
	if explicit.Identity() != short.Identity() {
		t.Errorf("got\n%s\nwant\n%s", explicit.Canonical(), short.Canonical())
	}
}

func TestProtobufImports(t *testing.T) {
	for name := range strings.FieldsSeq(`google/protobuf/any confluent/meta confluent/type/decimal confluent/type/variant
		calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text money month
		phone_number postal_address quaternion timeofday`) {
		if !strings.Contains(name, "/") {
			name = "google/type/" + name
		}
		mustParse(t, Protobuf, proto3+`import "`+name+`.proto";`)
	}
	serialized, _ := mustParse(t, Protobuf, proto3+`message B {}`).Serialized()
	mustParse(t, Protobuf, proto3+`import "a.proto"; message M { A a = 1; }`,
		Reference{"dir/b.proto", serialized}, Reference{"a.proto", proto3 + `import "dir/b.proto"; message A { B b = 1; }`})
}

func TestReferencesOpenNothing(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for name, text := range map[string]string{"a.json": "{}", "a.proto": proto3} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		t.Error("the parser sent a request")
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	for _, target := range []string{"a.json", filepath.Join(dir, "a.json"), "file://" + filepath.Join(dir, "a.json"), server.URL + "/a.json"} {
		_, err := Parse(JSON, fmt.Sprintf(`{"$ref":%q}`, target), nil)
		wantError(t, target, err, "never opened")
		mustParse(t, JSON, fmt.Sprintf(`{"$schema":%q}`, target))
		mustParse(t, JSON, fmt.Sprintf(`{"$ref":%q}`, target), Reference{target, "{}"})
	}
	for _, target := range []string{"a.proto", filepath.Join(dir, "a.proto")} {
		s, err := Parse(Protobuf, fmt.Sprintf(`%s import %q;`, proto3, target), nil)
		if err == nil {
			err = s.Flaw()
		}
		wantError(t, target, err, "add a reference")
	}
}

func TestParseRejects(t *testing.T) {
	nested := func(open, inner, end string, n int) string {
		return strings.Repeat(open, n) + inner + strings.Repeat(end, n)
	}
	for _, c := range []struct {
		typ        Type
		text, want string
	}{
		{"XML", `{}`, "unknown schema type"},
		{Avro, `{"type":`, "invalid JSON"},
		{Avro, `"int"` + strings.Repeat(" ", MaxSchemaBytes), "too large"},
		{Avro, avroRecordOf(`{"name":"a","type":"Missing"}`), `field $.a: unknown type "Missing"`},
		{Avro, avroRecordOf(`{"name":"a"}`), "field $.a: a type is missing"},
		{Avro, avroRecordOf(`{"name":"a","type":"int","default":"x"}`), "default"},
		{Avro, avroRecordOf(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "duplicate"},
		{Avro, avroRecordOf(`{"name":"a","type":` + avroRecordOf("") + `}`), "defined twice"},
		{Avro, `[{"type":"record","name":"R1","fields":[]},` + repeatf(60, `{"type":"record","name":"R<next>","fields":[
			{"name":"a","type":"R<i>","default":{}},{"name":"b","type":"R<i>","default":{}}]}`, ",") + "]", "defaults of the schema are too large"},
		{Avro, `["int","int"]`, "duplicate"},
		{Avro, nested(`{"type":"array","items":`, `"int"`, "}", MaxDepth), ""},
		{Avro, nested(`{"type":"array","items":`, `"int"`, "}", MaxDepth+1), "levels of nesting"},
		{Protobuf, ``, "empty"},
		{Protobuf, `not a schema`, "syntax error"},
		{Protobuf, `abcd`, "neither"},
		{Protobuf, proto3 + `message M { Missing m = 1; }`, "Missing"},
		{Protobuf, proto3 + `import "default";`, "cycle"},
		{Protobuf, proto3 + `option (o) = ` + nested("{a:", "1", "}", 1000) + ";", "levels of nesting"},
		{Protobuf, proto3 + repeatf(maxProtobufElements+1, "message M<i> {}", ""), "other elements"},
		{JSON, `{"type":"text"}`, "/type"},
		{JSON, `{"pattern":"("}`, "pattern"},
		{JSON, `{"pattern":"^(?!a)\\u00e9"}`, ""},
		{JSON, `{"maximum":1e999999}`, "exponent"},
		{JSON, nested(`{"not":`, "{}", "}", 1000), "levels of nesting"},
		{JSON, `{"allOf":[` + repeatf(maxSubschemas, "{}", ",") + `]}`, "objects and booleans"},
		{JSON, `{"pattern":"` + repeatf(300, "a{1000}", "") + `"}`, "too large"},
	} {
		s, err := Parse(c.typ, c.text, nil)
		if err == nil {
			err = s.Flaw()
		}
		wantError(t, c.text, err, c.want)
	}
	var references []Reference
	for i := range MaxReferences + 1 {
		references = append(references, Reference{fmt.Sprint(i), `"int"`})
	}
	_, err := Parse(Avro, `"int"`, references)
	wantError(t, "references", err, "the limit is 100")
}

func avroRecordOf(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}
