package format

import (
	"encoding/binary"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	avroOrder = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
		{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"},{"name":"vip","type":"boolean","default":false}]}},
		{"name":"status","type":{"type":"enum","name":"Status","symbols":["NEW","PAID"]},"default":"NEW"},
		{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
			{"name":"sku","type":"string"},{"name":"count","type":"int"},{"name":"price","type":"double"}]}},"default":[]},
		{"name":"tags","type":{"type":"map","values":"string"},"default":{}},{"name":"note","type":["null","string"]}]}`
	protobufOrder = proto3 + `package shop; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
		message Order { int64 id = 1; Customer customer = 2; Status status = 3; repeated Line lines = 4; map<string, string> tags = 5;
			string note = 6; repeated sint32 codes = 7; Order parent = 8; google.protobuf.Any extra = 9; google.protobuf.Timestamp at = 10;
			message Line { string sku = 1; int32 count = 2; double price = 3; } }
		message Customer { string name = 1; bool vip = 2; } enum Status { NEW = 0; PAID = 1; }`
	jsonOrder = `{"type":"object","required":["id"],"properties":{"id":{"type":"integer"},
		"customer":{"type":"object","required":["name"],"additionalProperties":false,"properties":{"name":{"type":"string","pattern":"^\\w"},"vip":{"type":"boolean"}}},
		"status":{"enum":["NEW","PAID"]},"lines":{"type":"array","items":{"$ref":"#/definitions/line"}},
		"tags":{"additionalProperties":{"type":"string"}},"note":{"oneOf":[{"type":"null"},{"type":"string","maxLength":50}]}},
		"definitions":{"line":{"properties":{"sku":{"type":"string"},"count":{"type":"integer","minimum":1},"price":{"type":"number"}}}}}`
	order = `{"id":123456789,"customer":{"name":"Zoë Example","vip":true},"status":"PAID","lines":[{"sku":"BOOK-000123","count":2,"price":12.5},
		{"sku":"LAMP-004711","count":1,"price":80},{"sku":"DESK-000042","count":1,"price":249.99}],
		"tags":{"channel":"web","campaign":"winter-sale"},"note":"Leave it at the front desk, please."}`
)

var orderSchemas = map[Type]string{Avro: avroOrder, Protobuf: protobufOrder, JSON: jsonOrder}

func mustEncode(t testing.TB, s *Schema, text string) []byte {
	t.Helper()
	body, err := s.Encode([]byte(text), "")
	if err != nil {
		t.Fatalf("Encode(%s) with %s: %v", text, s.Canonical(), err)
	}
	return body
}

func varints(values ...int64) string {
	var b []byte
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return string(b)
}

func TestValidate(t *testing.T) {
	const list = `{"type":"record","name":"R","fields":[{"name":"next","type":["null","R"]}]}`
	const nulls = `{"type":"array","items":"null"}`
	const required = `syntax = "proto2"; message M { required string a = 1; optional group G = 2 { required int32 b = 3; } }`
	doubling := `[{"type":"record","name":"R1","fields":[]},` +
		repeatf(60, `{"type":"record","name":"R<next>","fields":[{"name":"a","type":"R<i>"},{"name":"b","type":"R<i>"}]}`, ",") + "]"
	exponential := `{"$ref":"#/definitions/1","definitions":{"61":{},` +
		repeatf(60, `"<i>":{"allOf":[{"$ref":"#/definitions/<next>"},{"$ref":"#/definitions/<next>"}]}`, ",") + "}}"
	parents := func(n int) string {
		var b []byte
		for range n {
			b = protowire.AppendBytes([]byte{8<<3 | 2}, b)
		}
		return "\x00" + string(b)
	}
	for _, c := range []struct {
		typ                   Type
		schema, payload, want string
	}{
		{Avro, avroOrder, "\x02\x02a\x01\x02\x00\x00\x00", ""},
		{Avro, avroOrder, "\x02\x02a\x01\x02\x00\x00\x00!", "1 bytes follow"},
		{Avro, avroOrder, "\x02\x7ea", "field $.customer.name: the payload ends early"},
		{Avro, avroOrder, "\x02\x02\xff", "field $.customer.name: the string is not valid UTF-8"},
		{Avro, avroOrder, "\x02\x02a\x02", "field $.customer.vip"},
		{Avro, avroOrder, "\x02\x02a\x01\x04", "field $.status: enum Status has no symbol at index 2"},
		{Avro, avroOrder, "\x02\x02a\x01\x02\x02\x00" + varints(1<<31), "field $.lines[0].count"},
		{Avro, avroOrder, "\x02\x02a\x01\x02\x00\x02\x02\n\x01", `field $.tags["\n"]`},
		{Avro, avroOrder, "\x02\x02a\x01\x02\x00\x00\x01", "field $.note: the union has no branch at index -1"},
		{Avro, `{"type":"array","items":"int"}`, varints(-2, 2, 1, 1, 0), ""},
		{Avro, `{"type":"array","items":"int"}`, varints(-2, 3, 1, 1, 0), "declares 3 bytes and has 2"},
		{Avro, nulls, varints(1000, 0), ""},
		{Avro, nulls, varints(1<<62, 0), "more than 1024 values"},
		{Avro, nulls, varints(-1<<63, 0, 0), "malformed array"},
		{Avro, doubling, varints(60), "more than 1024 values"},
		{Avro, list, strings.Repeat("\x02", MaxDepth-1) + "\x00", ""},
		{Avro, list, strings.Repeat("\x02", MaxDepth) + "\x00", "levels of nesting"},

		{Protobuf, protobufOrder, "\x00", ""},
		{Protobuf, protobufOrder, "\x00\x78\x01\x3a\x02\x01\x02\x38\x01", ""},
		{Protobuf, protobufOrder, "", "message indexes"},
		{Protobuf, protobufOrder, varints(1, 2), "no message at index [2]"},
		{Protobuf, protobufOrder, varints(2, 0, 0) + "\x10\x01", ""},
		{Protobuf, protobufOrder, "\x00\x12\x03\x0a\x01\xff", "field $.customer.name: the string is not valid UTF-8"},
		{Protobuf, protobufOrder, "\x00\x0a\x00", "field $.id: the payload has wire type 2"},
		{Protobuf, protobufOrder, "\x00\x3a\x01\x80", "field $.codes: the payload ends early"},
		{Protobuf, protobufOrder, parents(MaxDepth - 1), ""},
		{Protobuf, protobufOrder, parents(MaxDepth), "levels of nesting"},
		{Protobuf, protobufOrder, "\x00" + strings.Repeat("\x7b", 1000), "levels of nesting"},
		{Protobuf, required, "\x00\x0a\x01\xff\x13\x18\x01\x14", ""},
		{Protobuf, required, "\x00\x0a\x00\x13\x14", "field $.g.b: the required field is missing"},
		{Protobuf, required, "\x00\x0a\x00\x13\x18\x01", "field $.g: the payload ends early"},

		{JSON, jsonOrder, order, ""},
		{JSON, jsonOrder, `{"id":1} 2`, "invalid JSON"},
		{JSON, jsonOrder, `{}`, "field $.id: the required property is missing"},
		{JSON, jsonOrder, `{"id":1,"customer":{"name":"a","x y":1}}`, `field $.customer["x y"]: the schema does not allow`},
		{JSON, jsonOrder, `{"id":1,"lines":[{},{"count":0}]}`, "field $.lines[1].count: minimum"},
		{JSON, jsonOrder, `{"id":1,"note":"` + strings.Repeat("a", 51) + `"}`, "field $.note: maxLength"},
		{JSON, jsonOrder, `{"id":1e999999}`, "exponent"},
		{JSON, `{}`, strings.Repeat("[", 101) + strings.Repeat("]", 101), "levels of nesting"},
		{JSON, exponential, `1`, "too much work"},
		{JSON, `{"$ref":"#"}`, `1`, "too much work"},
		{JSON, `{"pattern":"^\\u00e9$"}`, `"é"`, ""},
		{JSON, `{"not":{"pattern":"(a)\\1"}}`, `"b"`, "cannot be checked"},
		{JSON, `{"format":"regex"}`, `"("`, "regex"},
	} {
		wantError(t, c.schema+" "+c.payload, mustParse(t, c.typ, c.schema).Validate([]byte(c.payload)), c.want)
	}
}

func TestValidateDoesNotAllocate(t *testing.T) {
	for _, typ := range []Type{Avro, Protobuf} {
		s := mustParse(t, typ, orderSchemas[typ])
		body := mustEncode(t, s, order)
		if n := testing.AllocsPerRun(100, func() { wantError(t, "order", s.Validate(body), "") }); n != 0 {
			t.Errorf("%s: %v allocations", typ, n)
		}
	}
}

// The library calls the loader's regular expression engine during validation.
func TestValidateRegexFormatInParallel(t *testing.T) {
	s := mustParse(t, JSON, `{"items":{"format":"regex"}}`)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			wantError(t, "patterns", s.Validate([]byte("["+repeatf(300, `"a{1000}b<i>"`, ",")+"]")), "")
		})
	}
	wg.Wait()
}

func TestEncodeAvro(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`
	const millis = `{"type":"long","logicalType":"timestamp-millis"}`
	for _, c := range []struct{ schema, text, want string }{
		{avroOrder, `{"customer":{"name":"a"},"id":1e0}`, "\x02\x02a\x00\x00\x00\x00\x00"},
		{`"null"`, `null`, ""},
		{`"bytes"`, `"AP8="`, "\x00\xff"},
		{`["bytes"]`, `"AP8="`, "\x00\x04\x00\xff"},
		{avroRecordOf(`{"name":"a","type":"bytes","default":"\u00ff"}`), `{}`, "\x02\xff"},
		{decimal, `123.45`, "\x30\x39"},
		{decimal, `"-1.28"`, "\x80"},
		{decimal, `1.28`, "\x00\x80"},
		{`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":5}`, `-1`, "\xff\xff\xff"},
		{millis, `"1970-01-01T01:00:00.005+01:00"`, "\x0a"},
		{millis, `5`, "\x0a"},
		{`{"type":"int","logicalType":"date"}`, `"1969-12-31"`, "\x01"},
		{`{"type":"int","logicalType":"time-millis"}`, `"00:00:00.005"`, "\x0a"},
		{`["null","string"]`, `{"string":"a"}`, "\x02\x02a"},
		{`["double","long"]`, `9007199254740993`, varints(1, 9007199254740993)},
		{`["int","long"]`, `4294967296`, varints(1, 1<<32)},
		{`["bytes","string"]`, `"abcd"`, "\x02\x08abcd"},
		{`"float"`, `"-Inf"`, "\x00\x00\x80\xff"},
	} {
		if got := mustEncode(t, mustParse(t, Avro, c.schema), c.text); string(got) != c.want || got == nil {
			t.Errorf("%s as %s: got %q, want %q", c.text, c.schema, got, c.want)
		}
	}
}

func TestEncodeErrors(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`
	const ambiguous = `{"type":"record","name":"A","fields":[{"name":"x","type":["A",{"type":"record","name":"B","fields":[{"name":"x","type":["A","B"]}]}]}]}`
	anyIn := func(n int) string {
		return `{"extra":` + strings.Repeat(`{"@type":"type.googleapis.com/google.protobuf.Any","value":`, n) + "{}" + strings.Repeat("}", n+1)
	}
	for _, c := range []struct {
		typ                         Type
		schema, message, text, want string
	}{
		{Avro, avroOrder, "", `{"id":`, "invalid JSON"},
		{Avro, avroOrder, "", `{"id":1}`, "field $.customer: the field is missing"},
		{Avro, avroOrder, "", `{"id":1.5}`, "field $.id: 1.5 is not a whole number"},
		{Avro, avroOrder, "", `{"id":1,"customer":{"nam":"a"}}`, "field $.customer.nam: record Customer has no such field"},
		{Avro, avroOrder, "", strings.Replace(order, `"PAID"`, `"OLD"`, 1), "field $.status: enum Status has no symbol \"OLD\": use one of NEW, PAID"},
		{Avro, avroOrder, "", strings.Replace(order, `80`, `"80"`, 1), "field $.lines[1].price: expected double, got a string"},
		{Avro, `["null","int"]`, "", `true`, "expected one of [null, int], got a boolean"},
		{Avro, `"int"`, "", `2147483648`, "does not fit"},
		{Avro, decimal, "", `1.234`, "2 digits after the point"},
		{Avro, decimal, "", `1000`, "3 digits before the point"},
		{Avro, `{"type":"long","logicalType":"timestamp-millis"}`, "", `"2026-01-01T00:00:00.0001Z"`, "cannot hold it exactly"},
		{Avro, ambiguous, "", strings.Repeat(`{"x":`, 60) + "1" + strings.Repeat("}", 60), "too ambiguous"},
		{Protobuf, protobufOrder, "Customer", `{"name":"a"}`, ""},
		{Protobuf, protobufOrder, "shop.Order.Line", `{"price":1}`, ""},
		{Protobuf, protobufOrder, "Other", `{}`, `no message named "Other"`},
		{Protobuf, protobufOrder, "", strings.Replace(order, `80`, `true`, 1), "field $.lines[1].price: invalid value"},
		{Protobuf, protobufOrder, "", `{"customer":{"nam":"a"}}`, "field $.customer.nam: unknown field"},
		{Protobuf, protobufOrder, "", `{"note":"ééé", "at":"today"}`, "field $.at:"},
		{Protobuf, protobufOrder, "", anyIn(10), ""},
		{Protobuf, protobufOrder, "", anyIn(1000), "levels of nesting"},
		{JSON, jsonOrder, "", `{"id":"1"}`, "field $.id: got string, want integer"},
	} {
		_, err := mustParse(t, c.typ, c.schema).Encode([]byte(c.text), c.message)
		wantError(t, c.text, err, c.want)
	}
}

func BenchmarkValidate(b *testing.B) {
	for _, typ := range []Type{Avro, Protobuf, JSON} {
		b.Run(string(typ), func(b *testing.B) {
			s := mustParse(b, typ, orderSchemas[typ])
			body := mustEncode(b, s, order)
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				if err := s.Validate(body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
