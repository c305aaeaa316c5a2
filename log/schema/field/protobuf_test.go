package field

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

var (
	protoSource = only(format.Protobuf, `syntax = "proto3";
		import "google/protobuf/timestamp.proto";
		import "google/protobuf/wrappers.proto";
		import "confluent/type/decimal.proto";
		message M {
			enum Color { RED = 0; GREEN = 1; }
			int32 n = 1; optional sint64 maybe = 2; string order_id = 3; Color color = 4; M next = 5;
			repeated sint32 numbers = 6; repeated M children = 7; map<string, M> named = 8; map<int32, fixed32> counts = 9;
			oneof choice { bool flag = 10; M chosen = 11; double real = 12; }
			google.protobuf.Timestamp at = 13; google.protobuf.UInt64Value wrapped = 14; repeated float floats = 15;
			message Inner { confluent.type.Decimal price = 1; }
		}`)
	protoMessage = must(must(protoSource(Ref{ID: 1})).Message(nil))
	protoProbes  = probes(protoSource, strings.Fields(`$ $.n $.n.x $.maybe $.order_id $.orderId $.color $.next $.next.n $.next.next.maybe $.numbers
		$.numbers[2] $.numbers.x $.next.numbers $.next.numbers[1] $.children[1].n $.children[0] $.named $.named.a $.named.a.n $.named.a.numbers[0]
		$.named[0] $.counts.7 $.counts.0 $.flag $.chosen.n $.chosen.at $.real $.at $.at.nanos $.wrapped $.floats[1] $.absent`)...)
)

func protoSeeds() (seeds [][]byte) {
	for _, text := range []string{
		`{}`, `{"n":-1,"maybe":0,"orderId":"A-17","color":"GREEN","flag":false,"wrapped":"18446744073709551615"}`,
		`{"next":{"n":3,"numbers":[4],"next":{"maybe":-9}},"numbers":[1,-2],"real":0.5,"floats":[1,0.1]}`,
		`{"children":[{"n":1}],"named":{"a":{"n":2,"numbers":[5]},"b":{}},"counts":{"7":1,"0":2},"chosen":{"n":8}}`,
		`{"named":{"a":{}},"chosen":{"at":"1969-12-31T23:59:59.5Z"},"at":"2026-01-31T00:00:00.123456Z","next":{},"wrapped":"0"}`,
	} {
		m := dynamicpb.NewMessage(protoMessage)
		seeds = append(seeds, must(proto.MarshalOptions{Deterministic: true}.Marshal(must(m, protojson.Unmarshal([]byte(text), m)))))
	}
	return append(seeds, []byte("\x30\x02"), []byte("\x4a\x00"), []byte("\x42\x03\x0a\x01a")) // not packed; entries without parts
}

// showMessage is show for a part of a message that the library has decoded.
func showMessage(m protoreflect.Message, steps []selector.Step) string {
	if len(steps) == 0 {
		get := func(n protoreflect.FieldNumber) protoreflect.Value { return m.Get(m.Descriptor().Fields().ByNumber(n)) }
		switch m.Descriptor().Name() {
		case "Timestamp":
			return fmt.Sprint("time ", get(1).Int()*1000+floorDiv(get(2).Int(), 1e6))
		case "UInt64Value":
			return fmt.Sprint(get(1))
		}
		return "composite"
	}
	field, rest := protoField(m.Descriptor(), steps[0]), steps[1:]
	if field == nil || field.HasPresence() && !m.Has(field) {
		return "missing"
	}
	v := m.Get(field)
	if field.IsList() || field.IsMap() {
		if len(rest) == 0 {
			return "composite"
		}
		var part protoreflect.Value
		if field.IsMap() {
			v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				if rest[0].Name != nil && key.String() == string(rest[0].Name) {
					part = value
				}
				return true
			})
			field = field.MapValue()
		} else if rest[0].Name == nil && rest[0].Index < v.List().Len() {
			part = v.List().Get(rest[0].Index)
		}
		if v, rest = part, rest[1:]; !v.IsValid() {
			return "missing"
		}
	}
	switch {
	case field.Message() != nil:
		return showMessage(v.Message(), rest)
	case len(rest) > 0:
		return "missing"
	case field.Enum() != nil && field.Enum().Values().ByNumber(v.Enum()) != nil:
		return string(field.Enum().Values().ByNumber(v.Enum()).Name())
	}
	return showDecoded(v.Interface(), nil)
}

func compareProtobuf(t *testing.T, payload []byte) bool {
	decoded := dynamicpb.NewMessage(protoMessage)
	valid := func() bool {
		defer func() { _ = recover() }() // the library panics on some malformed map entries
		return proto.Unmarshal(payload, decoded) == nil
	}()
	for _, p := range protoProbes {
		got := show(must(p.reader.Read(framed(slices.Concat([]byte{0}, payload)))))
		if valid && got != showMessage(decoded, p.Steps) {
			t.Fatalf("%v of %x is %q, and the library has %q", p, payload, got, showMessage(decoded, p.Steps))
		}
	}
	return valid
}

func TestProtobufAgreesWithLibrary(t *testing.T) {
	mutations(t, protoSeeds(), compareProtobuf)
	wantNoAllocations(t, protoProbes, framed(slices.Concat([]byte{0}, slices.Concat(protoSeeds()...))))
}

func FuzzProtobuf(f *testing.F) {
	for _, seed := range protoSeeds() {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, payload []byte) { compareProtobuf(t, payload) })
}

func TestProtobufMessageIndexes(t *testing.T) {
	price := probes(protoSource, "$.price")[0].reader
	for _, c := range []struct {
		indexes []int
		want    string
	}{{[]int{0, 0}, "12.34"}, {[]int{0}, "missing"}, {[]int{1}, "malformed"}, {[]int{0, 0}, "12.34"}} {
		body := append(format.AppendIndexes(nil, c.indexes), "\x0a\x06\x0a\x02\x04\xd2\x18\x02"...)
		if got := show(must(price.Read(framed(body)))); got != c.want {
			t.Errorf("message %v: %s, want %s", c.indexes, got, c.want)
		}
	}
}

// A queue whose skipped records are deleted must still deliver what release 0.3 matched.
func TestAmbiguousIndexKeepsItsFormerValue(t *testing.T) {
	source := only(format.Protobuf, `syntax = "proto3";
		message E { map<string, string> labels = 1; message Paid { string id = 1; } message Refunded { string reason = 1; } }`)
	for _, c := range []struct {
		filter        string
		index         int
		exact, former bool
	}{
		{"field('$.id') = 'x'", 0, true, true},
		{"field('$.id') = 'x'", 1, false, true},
		{"field('$.reason') = 'x'", 1, false, false},
		{"field('$.reason') IS NULL", 1, false, true},
		{"field('$.reason') = 'x'", 2, true, true},
	} {
		m := must(selector.Compile(c.filter)).Matcher(0, source)
		r := framed(append(format.AppendIndexes(nil, []int{0, c.index}), "\x0a\x01x"...))
		exact := m.Match(r)
		if m.KeepFormerMatches(); exact != c.exact || m.Match(r) != c.former {
			t.Errorf("%+v: got %v, and %v with the former matches", c, exact, m.Match(r))
		}
	}
}
