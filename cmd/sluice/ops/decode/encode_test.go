package decode

import (
	"testing"

	"github.com/sluicelog/sluice/log/schema/format"
)

// A user can produce a value again as it is shown.
func TestEncodeAcceptsDecodedAvro(t *testing.T) {
	logical := func(typ, name string) string { return `{"type":"` + typ + `","logicalType":"` + name + `"}` }
	const duration = `{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`
	for _, c := range [][2]string{
		{`["null","bytes"]`, `"AP8="`},
		{`{"type":"array","items":["float","double"]}`, `[0.1234567890123,"NaN","+Inf","-Inf",1e+100]`},
		{`{"type":"map","values":["null","long","string"]}`, `{"a":null,"b":9007199254740993,"string":"<é>"}`},
		{`{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`, `-12345678901234567890123.40`},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"00112233-4455-6677-8899-aabbccddeeff"`},
		{duration, `"P1Y3M15DT1H30M0.500S"`},
		{duration, `"P0D"`},
		{logical("int", "date"), `"1969-07-20"`},
		{logical("int", "time-millis"), `"23:59:59.999"`},
		{logical("long", "time-micros"), `"00:00:01.000001"`},
		{logical("long", "timestamp-nanos"), `"2026-01-31T09:30:00.000000001Z"`},
		{logical("long", "local-timestamp-micros"), `"1960-01-31T09:30:00.25"`},
	} {
		schema, err := format.Parse(format.Avro, c[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		decoder, err := compileAvro(c[0])
		if err != nil {
			t.Fatal(err)
		}
		payload, err := schema.Encode([]byte(c[1]), "")
		if err != nil {
			t.Fatalf("%s: %v", c[1], err)
		}
		if got, err := decoder.toJSON(payload); err != nil || string(got) != c[1] {
			t.Errorf("%s is shown as %s (%v)", c[1], got, err)
		}
	}
}
