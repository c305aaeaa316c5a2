package format

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// FuzzSchema checks that the texts which a registry stores parse again to the same schema.
func FuzzSchema(f *testing.F) {
	types := []Type{Avro, Protobuf, JSON}
	for i, write := range []func(*generator) string{(*generator).avroSchema, (*generator).protobufSchema, (*generator).jsonSchema} {
		f.Add(uint8(i), orderSchemas[types[i]], []byte(order))
		for seed := range uint64(5) {
			f.Add(uint8(i), write(&generator{seed: seed}), []byte(`{"x":1}`))
		}
	}
	for _, text := range protobufFiles {
		f.Add(uint8(1), text, []byte{0})
	}
	f.Fuzz(func(t *testing.T, n uint8, text string, payload []byte) {
		typ := types[int(n)%len(types)]
		s, err := Parse(typ, text, nil)
		if err != nil {
			return
		}
		if _, err := s.Encode(payload, ""); err != nil && strings.Contains(err.Error(), "library failed") {
			t.Fatal(err)
		}
		if _ = s.Validate(payload); s.Flaw() != nil {
			return
		}
		again := mustParse(t, typ, s.Canonical())
		if again.Canonical() != s.Canonical() || again.Identity() != s.Identity() {
			t.Fatalf("the canonical text changes:\n%s\n%s", s.Canonical(), again.Canonical())
		}
		if normalized := mustParse(t, typ, s.Normalized()); normalized.Normalized() != s.Normalized() {
			t.Fatalf("the normalized text changes:\n%s\n%s", s.Normalized(), normalized.Normalized())
		}
		if messages := Check(again, s, Full, Strict); strings.Contains(strings.Join(messages, ""), "library failed") {
			t.Fatal(messages)
		}
		if (s.Validate(payload) == nil) != (again.Validate(payload) == nil) {
			t.Fatal("the canonical text validates differently")
		}
	})
}

// FuzzPayload checks that the libraries decode what is valid, and that our JSON parser agrees with package json.
func FuzzPayload(f *testing.F) {
	avroSchema, protobufSchema, library := mustParse(f, Avro, avroOrder), mustParse(f, Protobuf, protobufOrder), avro.MustParse(avroOrder)
	f.Add(mustEncode(f, avroSchema, order))
	f.Add(mustEncode(f, protobufSchema, order))
	f.Add([]byte(order))
	f.Fuzz(func(t *testing.T, payload []byte) {
		var value any
		if avroSchema.Validate(payload) == nil {
			if rest, err := library.Decode(payload, &value); err != nil || len(rest) > 0 {
				t.Fatalf("Avro: %d bytes left, %v", len(rest), err)
			}
		}
		if protobufSchema.Validate(payload) == nil {
			indexes, rest, _ := ParseIndexes(payload)
			m, _ := protobufSchema.Message(indexes)
			if err := proto.Unmarshal(rest, dynamicpb.NewMessage(m)); err != nil {
				t.Fatal(err)
			}
		}
		if d, err := parseDocument(payload, MaxDepth); err == nil {
			for _, text := range [][]byte{payload, d.append(nil, jsonStyle{sorted: true})} {
				var want any
				decoder := json.NewDecoder(bytes.NewReader(text))
				decoder.UseNumber()
				if err := decoder.Decode(&want); err != nil || !reflect.DeepEqual(d.generic(), want) {
					t.Fatalf("%s: got %v, want %v (%v)", text, d.generic(), want, err)
				}
			}
		}
	})
}
