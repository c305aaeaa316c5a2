package decode

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/log/schema/format"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// avroScalars has every primitive and logical type, and some that the specification says to ignore. @ stands for a name.
var avroScalars = strings.Fields(`"null" "boolean" "int" "long" "float" "double" "bytes" "string"
	{"type":"enum","name":@,"symbols":["A","Ä"]} {"type":"fixed","name":@,"size":3} {"type":"fixed","name":@,"size":0}
	{"type":"int","logicalType":"date"} {"type":"int","logicalType":"time-millis"} {"type":"long","logicalType":"time-micros"}
	{"type":"long","logicalType":"timestamp-millis"} {"type":"long","logicalType":"local-timestamp-millis"}
	{"type":"long","logicalType":"timestamp-micros"} {"type":"long","logicalType":"local-timestamp-micros"}
	{"type":"long","logicalType":"timestamp-nanos"} {"type":"long","logicalType":"local-timestamp-nanos"}
	{"type":"bytes","logicalType":"decimal","precision":80,"scale":2} {"type":"bytes","logicalType":"decimal","precision":80,"scale":70}
	{"type":"fixed","name":@,"size":9,"logicalType":"decimal","precision":21} {"type":"bytes","logicalType":"big-decimal"}
	{"type":"string","logicalType":"uuid"} {"type":"fixed","name":@,"size":16,"logicalType":"uuid"}
	{"type":"fixed","name":@,"size":12,"logicalType":"duration"}
	{"type":"string","logicalType":"date"} {"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`)

func avroType(r *rand.Rand, depth int) string {
	name := fmt.Sprintf(`"%s%d"`, pick(r, "T", "a.b.T", "Größe", "é.T"), r.Uint32())
	switch kind := r.IntN(7); {
	case depth > 3 || kind > 4:
		return strings.Replace(pick(r, avroScalars...), "@", name, 1)
	case kind == 0:
		return `{"type":"array","items":` + avroType(r, depth+1) + "}"
	case kind == 1:
		return `{"type":"map","values":` + avroType(r, depth+1) + "}"
	case kind == 2:
		return `["null",` + avroType(r, depth+1) + "]"
	}
	return fmt.Sprintf(`{"type":%q,"name":%s,"fields":[{"name":%q,"type":%s%s},{"name":"b","type":%s}]}`,
		pick(r, "record", "error"), name, pick(r, "a", "größe", "_名"), avroType(r, depth+1),
		pick(r, "", `,"logicalType":"timestamp-millis"`), pick(r, avroType(r, depth+1), `["null",`+name+"]"))
}

// near returns a number that is often the neighbour of another result.
func near(r *rand.Rand) int64 {
	return pick[int64](r, 0, 1000, 1<<24, 1<<53, 1_769_817_600_000, 1_769_817_600_000_000, math.MaxInt32, math.MaxInt64) + r.Int64N(3) - 1
}

func someBytes(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = pick[byte](r, 0, 1, '1', 0xff)
	}
	return b
}

func someFloat(r *rand.Rand) float64 {
	return pick(r, 0.1, math.Nextafter(0.1, 1), 1e-7, 1e21, -2.5, float64(near(r)), math.Inf(1), math.Inf(-1), math.NaN())
}

func someString(r *rand.Rand) string {
	return pick(r, "", "7", "7.0", "it's <é>\n", "2026-01-31", "2026-01-31T00:00:00Z", "aGk=", "hi", "1s")
}

func avroPayload(r *rand.Rand, b []byte, n *format.AvroNode) []byte {
	sized := func(b, content []byte) []byte { return append(binary.AppendVarint(b, int64(len(content))), content...) }
	switch n.Kind {
	case format.AvroBoolean:
		b = append(b, byte(r.IntN(2)))
	case format.AvroInt, format.AvroLong:
		v := near(r)
		if n.Kind == format.AvroInt {
			v = int64(int32(v))
		}
		b = binary.AppendVarint(b, v)
	case format.AvroFloat:
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(someFloat(r))))
	case format.AvroDouble:
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(someFloat(r)))
	case format.AvroString:
		b = sized(b, []byte(someString(r)))
	case format.AvroBytes:
		b = sized(b, someBytes(r, pick(r, 0, 1, 2, 3, 9, 30)))
	case format.AvroFixed:
		content := someBytes(r, n.Size)
		if n.Precision > 0 {
			content[0] = 0
		}
		b = append(b, content...)
	case format.AvroEnum:
		b = binary.AppendVarint(b, int64(r.IntN(len(n.Symbols))))
	case format.AvroUnion:
		i := r.IntN(len(n.Branches))
		b = avroPayload(r, binary.AppendVarint(b, int64(i)), n.Branches[i])
	case format.AvroRecord:
		for _, f := range n.Fields {
			b = avroPayload(r, b, f.Type)
		}
	case format.AvroArray, format.AvroMap:
		for range r.IntN(3) {
			if b = append(b, 2); n.Kind == format.AvroMap {
				b = sized(b, []byte(pick(r, "k", "é")))
			}
			b = avroPayload(r, b, n.Items)
		}
		b = append(b, 0)
	default:
	}
	return b
}

func TestEveryAvroSchemaThatRegistersDecodes(t *testing.T) {
	t.Parallel()
	const seeds = 1000
	registered := 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 0))
		text := `{"type":"record","name":"R","fields":[{"name":"v","type":` + avroType(r, 0) + "}]}"
		schema, err := format.Parse(format.Avro, text, nil)
		if err != nil {
			continue
		}
		registered++
		c, err := compileAvro(schema.Canonical())
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		payload := avroPayload(r, nil, schema.Avro())
		shown, err := new(Decoder).convert(t.Context(), c, payload)
		if invalid := schema.Validate(payload); err != nil || invalid != nil || !isDocument(shown) || bytes.ContainsRune(shown, '\n') {
			t.Fatalf("%x of %s is shown as %s (%v, %v)", payload, text, shown, err, invalid)
		}
	}
	if registered < seeds/2 {
		t.Errorf("only %d schemas are valid", registered)
	}
}
