package registry

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// speller writes one schema in many ways. The schema depends only on its arguments, and the spelling on the random source.
type speller struct{ *rand.Rand }

func (s speller) oneOf(choices ...string) string { return choices[s.IntN(len(choices))] }

// number spells digits times 10^exponent.
func (s speller) number(digits, exponent int) string {
	shift := s.IntN(2) * (s.IntN(21) - 10)
	value, _ := new(big.Rat).SetString(fmt.Sprintf("%de%d", digits, exponent-shift))
	text := value.FloatString(max(shift-exponent, 0) + s.IntN(3))
	if shift != 0 {
		text += s.oneOf("e", "E") + fmt.Sprintf(s.oneOf("%d", "%+d", "%+03d"), shift)
	}
	return text
}

// object takes names and values in turns.
func (s speller) object(members ...string) string {
	var parts []string
	for m := range slices.Chunk(members, 2) {
		parts = append(parts, s.oneOf(`"`+m[0]+`"`, fmt.Sprintf(`"\u%04x%s"`, m[0][0], m[0][1:]))+s.oneOf(":", " :\n")+m[1])
	}
	s.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	return "{" + strings.Join(parts, ",") + "}"
}

func (s speller) json(digits, exponent int) string {
	return s.object("type", `"object"`, "title", s.oneOf(`"é/"`, `"\u00E9\/"`), "properties", s.object(
		"a", s.object("type", `"number"`, "minimum", s.number(digits, exponent)),
		"b", s.object("enum", "["+s.number(-25, -1)+","+s.oneOf("0", "-0", "0.0", "-0e5")+"]")))
}

func (s speller) avro(digits, exponent int) string {
	name := [][]string{{"name", `"p.R"`}, {"name", `"R"`, "namespace", `"p"`}}[s.IntN(2)]
	return s.oneOf("", "/* comment */") + s.object(append(name, "type", `"record"`, "weight", s.number(15, -1), "fields", "["+
		s.object("name", `"a"`, "type", s.oneOf(`"double"`, `{"type":"double"}`), "default", s.number(digits, exponent))+","+
		s.object("name", `"b"`, "type", s.object("type", `"bytes"`, "logicalType", `"decimal"`, "precision", "9", "scale", "2"))+","+
		s.object(append([]string{"order", `"ascending"`}[:2*s.IntN(2)], "name", `"c"`, "type", s.oneOf(`["null","R"]`, `["null","p.R"]`))...)+"]")...)
}

func (s speller) protobuf(digits, exponent int) string {
	name := []string{"tags", "user_tags", "my_URL", "tagsV2"}[digits%4]
	entry := s.oneOf(map[string][]string{
		"tags": {"tagsEntry", "TagsEntry"}, "user_tags": {"UserTagsEntry"}, "my_URL": {"MyUrlEntry", "MyURLEntry"}, "tagsV2": {"tagsV2Entry"},
	}[name]...)
	typ := s.oneOf("M", "p.M", ".p.M")
	fields := []string{
		fmt.Sprintf("optional double a = %s [%s];", s.oneOf("10", "0xA", "012"),
			fmt.Sprintf(s.oneOf("default = %s, deprecated = true", "deprecated=true,default=%s"), s.number(digits, exponent))),
		fmt.Sprintf("optional string b = 2 [default = %s%s];", s.oneOf(`"ab"`, `'ab'`, `"a" "\x62"`), s.oneOf("", `, json_name = "b"`)),
		s.oneOf(fmt.Sprintf("map<string, %s> %s = 3;", typ, name), fmt.Sprintf(
			"repeated %s%s %s = 3; message %[2]s { option map_entry = true; optional string key = 1; optional %[4]s value = 2; }",
			s.oneOf("", "M.", ".p.M."), entry, name, typ)),
	}
	s.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return s.oneOf(`syntax = "proto2";`, "syntax='proto2';;") + "package p; message M {" + strings.Join(fields, s.oneOf(" ", " // comment\n")) + "}"
}

func (b broker) idOf(path, typ, text string) int32 {
	b.t.Helper()
	var e rules.Entry
	response := b.send("POST "+path, schema(text, `"schemaType":"`+typ+`"`))
	if body, ok := strings.CutPrefix(response, "200 "); !ok || json.Unmarshal([]byte(body), &e) != nil {
		b.t.Fatalf("%s: %s\n%s", path, response, text)
	}
	return e.ID
}

func TestRespellingsAreOneSchema(t *testing.T) {
	for typ, spell := range map[string]func(speller, int, int) string{"JSON": speller.json, "AVRO": speller.avro, "PROTOBUF": speller.protobuf} {
		b, ids := newController(t, feature.Level8).broker(t), map[int32]bool{}
		b.run(step{"PUT /config", `{"compatibility":"NONE"}`, "200"})
		for n := range 24 {
			s := speller{rand.New(rand.NewPCG(uint64(n), 0))}
			digits, exponent := []int{1, 2, 3, 124}[n%4], []int{-30, -8, -1, 0, 3, 15}[n/4]
			id := b.idOf("/subjects/s/versions", typ, spell(s, digits, exponent))
			ids[id] = true
			for i := range 3 {
				for _, path := range []string{"s", "s?normalize=true", "s/versions", fmt.Sprint("other", i, "/versions")} {
					if text := spell(s, digits, exponent); b.idOf("/subjects/"+path, typ, text) != id {
						t.Fatalf("%s has another id than %d:\n%s\n%s", path, id, text, b.send(fmt.Sprint("GET /schemas/ids/", id), ""))
					}
				}
			}
		}
		if len(ids) != 24 {
			t.Errorf("24 different %s schemas have %d ids", typ, len(ids))
		}
	}
}

func TestSimilarSchemasStayApart(t *testing.T) {
	field := func(typ, value string) string {
		return `{"type":"record","name":"R","fields":[{"name":"a","type":` + typ + `,"default":` + value + `}]}`
	}
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":%s}`
	for _, c := range [][3]string{
		{"JSON", `{"const":9007199254740993}`, `{"const":9007199254740992.0}`},
		{"JSON", `{"const":"1.0"}`, `{"const":"1"}`},
		{"JSON", `{"const":[1,2]}`, `{"const":[2,1]}`},
		{"PROTOBUF", `enum E { A = 1; B = 2; } message M { optional E e = 1; }`, `enum E { B = 2; A = 1; } message M { optional E e = 1; }`},
		{"PROTOBUF", `message A {} message B {}`, `message B {} message A {}`},
		{"AVRO", field(`"double"`, "0.0"), field(`"double"`, "-0.0")},
		{"AVRO", fmt.Sprintf(decimal, "2"), fmt.Sprintf(decimal, "2.0")},
	} {
		b := newController(t, feature.Level8).broker(t)
		if b.idOf("/subjects/a/versions", c[0], c[1]) == b.idOf("/subjects/b/versions", c[0], c[2]) {
			t.Errorf("one id for %s and %s", c[1], c[2])
		}
	}
}

// TestRegisteredSpellingsKeepTheirIDs also shows that a broker below level 8 issues the ids that release 0.4 would.
func TestRegisteredSpellingsKeepTheirIDs(t *testing.T) {
	const javaPrint = `syntax = "proto3"; message Cart { repeated tagsEntry tags = 1;
		message tagsEntry { option map_entry = true; string key = 1; string value = 2; } }`
	c := newController(t, feature.Level7)
	b := c.broker(t)
	b.run(
		step{"PUT /mode/cart", `{"mode":"IMPORT"}`, "200"},
		step{"POST /subjects/cart/versions", schema(javaPrint, `"schemaType":"PROTOBUF"`, `"id":1`), "200"},
		step{"PUT /mode/cart", `{"mode":"READWRITE"}`, "200"},
	)
	texts := map[int32][3]string{
		1: {"cart", "PROTOBUF", javaPrint}, 2: {"cart", "PROTOBUF", `syntax = "proto3"; message Cart { map<string,string> tags = 1; }`},
		3: {"two", "JSON", `{"minimum":1e3}`}, 4: {"two", "JSON", `{"minimum":1000}`}, 5: {"one", "JSON", `{"minimum":0.000000010}`},
	}
	check := func() {
		for _, id := range slices.Sorted(maps.Keys(texts)) {
			for _, route := range []string{"/versions", "", "?normalize=true"} {
				if x := texts[id]; b.idOf("/subjects/"+x[0]+route, x[1], x[2]) != id {
					t.Errorf("level %d, %s: %s has not id %d", c.image.FeatureLevel(), route, x[2], id)
				}
			}
		}
	}
	check()
	b.run(step{"POST /subjects/one", schema(`{"minimum":1E-8}`, `"schemaType":"JSON"`), failure(40403)})
	c.must(t, meta.UpdateFeatures{Updates: []meta.FeatureUpdate{{Name: feature.Name, Level: int16(feature.Level8), Type: meta.FeatureUpgrade}}})
	check()
	for _, route := range []string{"", "/versions"} {
		if id := b.idOf("/subjects/one"+route, "JSON", `{"minimum":1E-8}`); id != 5 {
			t.Errorf("a new spelling of an old schema has id %d", id)
		}
	}
}
