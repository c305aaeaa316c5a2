package decode

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/log/schema/format"
)

func compileAvro(text string) (codec, error) {
	c, err := compile(schemas.Definition{Type: format.Avro, Text: text})
	return c.codec, err
}

func TestAvroLogicalTypes(t *testing.T) {
	logical := func(base, name string) string { return `{"type":"` + base + `","logicalType":"` + name + `"}` }
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`
	const fixedDecimal = `{"type":"fixed","name":"D","size":3,"logicalType":"decimal","precision":6,"scale":3}`
	for _, c := range []struct{ schema, payload, want string }{
		{decimal, "\x30\x39", `123.45`},
		{decimal, "\xf6", `-0.10`},
		{`["null","string",` + decimal + `]`, "\x04\x04\x30\x39", `123.45`},
		{`{"type":"record","name":"R","fields":[{"name":"z","type":` + fixedDecimal + `},{"name":"a","type":{"type":"map","values":"D"}}]}`,
			"\x00\x30\x39" + "\x04\x02y\x00\x00\x01\x02x\xff\xff\xff\x00", `{"z":12.345,"a":{"x":-0.001,"y":0.001}}`},
		{`{"type":"error","name":"E","namespace":"a.b","fields":[{"name":"z","type":{"type":"record","name":"In","fields":[]}},
			{"name":"y","type":{"type":"record","name":"In","namespace":"","fields":[{"name":"x","type":"null"}]}}]}`, "", `{"z":{},"y":{"x":null}}`},
		{logical("bytes", "big-decimal"), "\x02\x07\x02", `"AgcC"`},
		{logical("int", "date"), "\x01", `"1969-12-31"`},
		{logical("int", "time-millis"), "\xd2\x0f", `"00:00:01.001"`},
		{logical("long", "time-micros"), "\x02", `"00:00:00.000001"`},
		{logical("long", "timestamp-millis"), "\xd0\x0f", `"1970-01-01T00:00:01Z"`},
		{logical("long", "timestamp-millis"), "\x80\x80\x80\x80\x80\x80\x80\x02", `"19809-03-05T11:03:41.312Z"`},
		{logical("long", "local-timestamp-micros"), "\xd0\x0f", `"1970-01-01T00:00:00.001"`},
		{logical("string", "date"), "\x02x", `"x"`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, strings.Repeat("\xab", 16), `"abababab-abab-abab-abab-abababababab"`},
		{`{"type":"fixed","name":"P","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00", `"P1M2D"`},
		{`{"type":"fixed","name":"F","size":2}`, "09", `"MDk="`},
		{`{"type":"array","items":"float"}`, "\x04\x00\x00\xc0\x7f\xcd\xcc\xcc\x3d\x00", `["NaN",0.1]`},
		{`"string"`, "\x06<\"\n", `"<\"\n"`},
	} {
		codec, err := compileAvro(c.schema)
		if err != nil {
			t.Errorf("%s: %v", c.schema, err)
			continue
		}
		if got, err := new(Decoder).convert(t.Context(), codec, []byte(c.payload)); string(got) != c.want || err != nil {
			t.Errorf("%s: got %s (%v), want %s", c.schema, got, err, c.want)
		}
	}
}

func TestAvroDecimalsCountTowardsTheSizeLimit(t *testing.T) {
	codec, err := compileAvro(`{"type":"array","items":{"type":"bytes","logicalType":"decimal","precision":60000,"scale":60000}}`)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := new(Decoder).convert(t.Context(), codec, []byte("\xd0\x0f"+strings.Repeat("\x02\x01", 1000)+"\x00")); err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("1,000 decimals of 60,000 digits: got %v, want the size limit", err)
	}
	if _, err := new(Decoder).convert(t.Context(), codec, []byte("\x02\x82\x80\x04"+strings.Repeat("\x01", 32<<10+1)+"\x00")); err == nil {
		t.Error("a decimal that the library would read as zero was accepted")
	}
}
