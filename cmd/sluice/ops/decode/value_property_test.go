package decode

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// topic has records of one schema, and for each the JSON of the part at one path, as it is printed.
type topic struct {
	*testing.T
	schema  *format.Schema
	path    string
	records []*batch.Record
	shown   []string
}

// newTopic prints generated payloads, and checks that each is encoded again as the same value.
func newTopic(t *testing.T, d schemas.Definition, path string, payload func(*rand.Rand, *format.Schema) []byte) *topic {
	t.Helper()
	c, r := must(compile(d)), rand.New(rand.NewPCG(1, 2))
	all := &topic{T: t, schema: must(c.parsed()), path: path}
	for range 40 {
		body := payload(r, all.schema)
		text, err := new(Decoder).convert(t.Context(), c.codec, body)
		if invalid := all.schema.Validate(body); err != nil || invalid != nil {
			t.Fatalf("%x of %s: %v, %v", body, d.Text, err, invalid)
		}
		again, err := all.schema.Encode(text, "")
		if err != nil || !bytes.Equal(must(new(Decoder).convert(t.Context(), c.codec, again)), text) {
			t.Fatalf("%s of %s is encoded as %x (%v), want %x", text, d.Text, again, err, body)
		}
		for _, step := range must(selector.ParseFieldPath(path, false)).Steps {
			var members map[string]json.RawMessage
			if err := json.Unmarshal(text, &members); err != nil {
				t.Fatal(err)
			}
			text = members[string(step.Name)]
		}
		all.records, all.shown = append(all.records, &batch.Record{Value: framed(1, string(body))}), append(all.shown, string(text))
	}
	return all
}

func (t *topic) source() field.Source {
	return func(field.Ref) (*format.Schema, error) { return t.schema, nil }
}

// want fails unless a search selects exactly the records that are printed as shown, and an index lists each of them.
func (t *topic) want(search, shown string, selects func(*batch.Record) (bool, error), hashes []uint32) {
	hasher := keyindex.NewSchemaHasher([]keyindex.Field{keyindex.Field("field:" + t.path)}, t.source())
	for i, r := range t.records {
		got := must(selects(r))
		listed := slices.ContainsFunc(must(hasher.AppendAll(nil, r)), func(h uint32) bool { return slices.Contains(hashes, h) })
		if got != (t.shown[i] == shown) || got && hashes != nil && !listed {
			t.Fatalf("%s: for %s, %s is %v, and indexed: %v", t.schema.Canonical(), t.shown[i], search, got, listed)
		}
	}
}

func (t *topic) wantFilter(condition, shown string) {
	text := "field('" + t.path + "') " + condition
	f := must(selector.Compile(text))
	if err := f.Check(func(p *selector.FieldPath) []selector.FieldValue { return field.Possible(t.schema, p) }); err != nil {
		t.Fatalf("%s: %v", t.schema.Canonical(), err)
	}
	var hashes []uint32
	for _, need := range f.Needs() {
		for _, v := range need.Values {
			hashes = append(hashes, keyindex.Field(need.IndexKey()).Hash(v))
		}
	}
	t.want(text, shown, f.Matcher(0, t.source()).Decide, hashes)
}

func (t *topic) wantEachValueToSelectItsRecords() {
	for _, shown := range t.shown {
		if shown == "null" {
			t.wantFilter("IS NULL", shown)
			continue
		}
		text := shown
		if shown[0] == '"' {
			if err := json.Unmarshal([]byte(shown), &text); err != nil {
				t.Fatal(err)
			}
		} else if len(shown) <= 64 {
			t.wantFilter("= "+shown, shown)
		}
		quoted := "'" + strings.ReplaceAll(text, "'", "''") + "'"
		t.wantFilter("= "+quoted, shown)
		t.wantFilter("IN ("+quoted+")", shown)
		t.wantFilter("BETWEEN "+quoted+" AND "+quoted, shown)
		by := keyindex.Field("field:" + t.path)
		t.want("get "+text, shown, by.Test([]byte(text), t.source()), by.Hashes([]byte(text)))
		if n, err := strconv.ParseFloat(shown, 64); err == nil && !math.IsInf(n, 0) && !strings.Contains(shown, "e") {
			spelled := []byte(shown + "e0")
			t.want("get "+string(spelled), shown, by.Test(spelled, t.source()), by.Hashes(spelled))
		}
	}
}

func TestPrintedAvroSelectsItsRecords(t *testing.T) {
	t.Parallel()
	payload := func(r *rand.Rand, s *format.Schema) []byte {
		if s.Avro().Kind == format.AvroBytes {
			return someBytes(r, r.IntN(4))
		}
		return avroPayload(r, nil, s.Avro())
	}
	for _, scalar := range avroScalars {
		scalar = strings.Replace(scalar, "@", `"T"`, 1)
		newTopic(t, schemas.Definition{Type: format.Avro, Text: scalar}, "$", payload).wantEachValueToSelectItsRecords()
		if scalar != `"null"` {
			text := `{"type":"record","name":"R","fields":[{"name":"v","type":["null",` + scalar + "]}]}"
			newTopic(t, schemas.Definition{Type: format.Avro, Text: text}, "$.v", payload).wantEachValueToSelectItsRecords()
		}
	}
}

func varintField(number protowire.Number, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(v))
}

func fixed32Field(v uint32) []byte {
	return protowire.AppendFixed32(protowire.AppendTag(nil, 1, protowire.Fixed32Type), v)
}

func fixed64Field(number protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, number, protowire.Fixed64Type), v)
}

// protobufValues maps types to generators of field 1.
func protobufValues() map[string]func(*rand.Rand) []byte {
	all := map[string]func(*rand.Rand) []byte{
		"int32 uint32 sint32 int64 uint64 sint64": func(r *rand.Rand) []byte { return varintField(1, near(r)) },
		"bool E":           func(r *rand.Rand) []byte { return varintField(1, r.Int64N(3)) },
		"fixed32 sfixed32": func(r *rand.Rand) []byte { return fixed32Field(uint32(near(r))) },
		"fixed64 sfixed64": func(r *rand.Rand) []byte { return fixed64Field(1, uint64(near(r))) },
		"float":            func(r *rand.Rand) []byte { return fixed32Field(math.Float32bits(float32(someFloat(r)))) },
		"double":           func(r *rand.Rand) []byte { return fixed64Field(1, math.Float64bits(someFloat(r))) },
		"string":           func(r *rand.Rand) []byte { return wireField(1, []byte(someString(r))) },
		"bytes":            func(r *rand.Rand) []byte { return wireField(1, someBytes(r, r.IntN(4))) },
		"google.protobuf.Timestamp": func(r *rand.Rand) []byte {
			return wireField(1, varintField(1, pick[int64](r, -1, 0, 1_769_817_600)), varintField(2, pick[int64](r, 0, 1, 1000, 1e6, 1e9-1)))
		},
		"google.protobuf.Duration": func(r *rand.Rand) []byte {
			sign := pick[int64](r, 1, -1)
			return wireField(1, varintField(1, sign*pick[int64](r, 0, 1, 315_576_000_000)), varintField(2, sign*pick[int64](r, 0, 1, 5e8)))
		},
		"google.protobuf.Value": func(r *rand.Rand) []byte {
			return wireField(1, pick(r, varintField(1, 0), fixed64Field(2, math.Float64bits(float64(near(r)))), wireField(3, []byte("a")), varintField(4, 1)))
		},
	}
	for wrappers, inner := range map[string]string{
		"Int32 UInt32 Int64 UInt64": "int32 uint32 sint32 int64 uint64 sint64", "Bool": "bool E", "Float": "float", "Double": "double",
		"String": "string", "Bytes": "bytes",
	} {
		for name := range strings.FieldsSeq(wrappers) {
			all["google.protobuf."+name+"Value"] = func(r *rand.Rand) []byte { return wireField(1, all[inner](r)) }
		}
	}
	return all
}

func protobufOf(fields string) schemas.Definition {
	return schemas.Definition{Type: format.Protobuf, Text: `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		import "google/protobuf/duration.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
		import "google/protobuf/any.proto"; message M { ` + fields + ` } enum E { A = 0; B = 1; }`}
}

func TestPrintedProtobufSelectsItsRecords(t *testing.T) {
	t.Parallel()
	values := protobufValues()
	for types, value := range values {
		for typ := range strings.FieldsSeq(types) {
			newTopic(t, protobufOf("optional "+typ+" v = 1;"), "$.v", func(r *rand.Rand, _ *format.Schema) []byte {
				return slices.Concat([]byte{0}, value(r), pick(r, nil, nil, varintField(9, 1)))
			}).wantEachValueToSelectItsRecords()
		}
	}
	member := func(name string, value []byte) []byte {
		return wireField(1, wireField(1, []byte(name)), wireField(2, value))
	}
	newTopic(t, protobufOf("google.protobuf.Struct v = 1;"), "$.v.a.b", func(r *rand.Rand, _ *format.Schema) []byte {
		return append([]byte{0}, wireField(1, member("a", wireField(5, member("b", values["google.protobuf.Value"](r)[2:]))))...)
	}).wantEachValueToSelectItsRecords()
}

func TestPrintedJSONSelectsItsRecords(t *testing.T) {
	t.Parallel()
	for _, value := range []func(*rand.Rand) string{
		func(r *rand.Rand) string {
			return fmt.Sprint(near(r)|1, pick(r, "", "0007", ".5", ".50000000000000000001"))
		},
		func(r *rand.Rand) string {
			return pick(r, "null", "true", "false", string(must(json.Marshal(someString(r)))))
		},
	} {
		newTopic(t, anyJSON, "$.v", func(r *rand.Rand, _ *format.Schema) []byte {
			text := pick(r, `{"v":@}`, `{"v":1,"w":{"v":2},"v":@}`, `{"v":1,"\u0076":@}`, `{"v":@,"w":["v"]}`)
			return []byte(strings.Replace(text, "@", value(r), 1))
		}).wantEachValueToSelectItsRecords()
	}
}

func TestUnknownProtobufFieldsSurviveJSON(t *testing.T) {
	t.Parallel()
	newer := varintField(9, 1)
	anyOf := func(url string, value []byte) []byte {
		return wireField(3, wireField(1, []byte(url)), wireField(2, value))
	}
	for _, d := range []schemas.Definition{
		protobufOf("string id = 1; repeated M list = 2; google.protobuf.Any data = 3; map<string, M> named = 4;"),
		{Type: format.Protobuf, Text: `syntax = "proto2"; import "google/protobuf/any.proto"; message M { optional string id = 1;
			repeated M list = 2; optional google.protobuf.Any data = 3; map<string, M> named = 4; reserved 9; extensions 100 to max; }
			extend M { optional int32 far = 50000; }`},
	} {
		c := must(compile(d))
		for want, payload := range map[string][]byte{
			`{"id":"a","_unknown_fields":"SAE="}`:                        append(wireField(1, []byte("a")), newer...),
			`{"list":[{},{"_unknown_fields":"SAE="}]}`:                   append(wireField(2), wireField(2, newer)...),
			`{"named":{"k":{"_unknown_fields":"SAE="}}}`:                 wireField(4, wireField(1, []byte("k")), wireField(2, newer)),
			`{"data":{"@type":"x/M","_unknown_fields":"SAE="}}`:          anyOf("x/M", newer),
			`{"data":{"@type":"x/shop.Order","_unknown_fields":"SAE="}}`: anyOf("x/shop.Order", newer),
		} {
			payload = append([]byte{0}, payload...)
			if got, err := new(Decoder).convert(t.Context(), c.codec, payload); string(got) != want {
				t.Errorf("got %s (%v), want %s", got, err, want)
			}
			if got, err := must(c.parsed()).Encode([]byte(want), ""); !bytes.Equal(got, payload) {
				t.Errorf("%s is encoded as %x (%v), want %x", want, got, err, payload)
			}
		}
	}
}
