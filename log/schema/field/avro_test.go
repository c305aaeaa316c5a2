package field

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

const everyAvroType = `{"type":"record","name":"R","fields":[
	{"name":"nothing","type":"null"}, {"name":"flag","type":"boolean"}, {"name":"n","type":"int"},
	{"name":"point","type":{"type":"record","name":"P","fields":[{"name":"x","type":"float"},{"name":"y","type":"double"}]}},
	{"name":"points","type":{"type":"array","items":"P"}},
	{"name":"tags","type":{"type":"map","values":["null","string",{"type":"array","items":"long"}]}},
	{"name":"color","type":{"type":"enum","name":"C","symbols":["RED","GREEN"]}},
	{"name":"either","type":["null","P",{"type":"record","name":"Q","fields":[{"name":"y","type":"bytes"}]}]},
	{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}},
	{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
	{"name":"day","type":{"type":"int","logicalType":"date"}},
	{"name":"id","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}},
	{"name":"next","type":["null","R"]}, {"name":"last","type":"string"}]}`

var (
	avroLibrary = avro.MustParse(everyAvroType)
	avroProbes  = probes(only(format.Avro, everyAvroType), strings.Fields(`$ $.nothing $.flag $.n $.n.x $.point $.point.x $.point.y $.points
		$.points[0].y $.points[1].x $.points[9] $.points.x $.tags $.tags.a $.tags.b[1] $.tags[0] $.color $.either $.either.y $.price $.at
		$.day $.id $.next.n $.next.next.last $.last $.absent`)...)
)

func avroSeeds() (seeds [][]byte) {
	var next any
	for i, either := range []any{nil, map[string]any{"x": float32(1), "y": 1e-9}, map[string]any{"y": []byte("q")}} {
		point := map[string]any{"x": float32(0.1), "y": -2.5 * float64(i)}
		next = map[string]any{
			"nothing": nil, "flag": i == 1, "n": 300*i - 1, "point": point, "points": []any{point, point}[:i], "color": "GREEN", "either": either,
			"tags":  []map[string]any{{}, {"a": "x"}, {"b": []int64{1, -1 << 62}}}[i],
			"price": big.NewRat([]int64{0, -5, 1 << 62}[i], 100), "at": time.UnixMicro(int64(i-1) * 1_700_000_000_000_001),
			"day": time.Unix(int64(i-1)*86400, 0).UTC(), "id": [16]byte{1, 2, 15: 255}, "next": next, "last": "end",
		}
		seeds = append(seeds, must(avroLibrary.Encode(next)))
	}
	return seeds
}

// showDecoded is show for a part of a value that the library has decoded.
func showDecoded(v any, steps []selector.Step) string {
	for _, step := range steps {
		members, _ := v.(map[string]any)
		list, _ := v.([]any)
		if v = nil; step.Name != nil {
			v = members[string(step.Name)]
		} else if step.Index < len(list) {
			v = list[step.Index]
		}
	}
	switch v := v.(type) {
	case nil:
		return "missing"
	case map[string]any, []any:
		return "composite"
	case []byte:
		return string(v)
	case float32:
		return show(new(printer).float(float64(v), 32))
	case float64:
		return show(new(printer).float(v, 64))
	case *big.Rat:
		if len(v.Num().Bytes()) > maxDecimalBytes-3 {
			return "too large"
		}
		return v.FloatString(2)
	case time.Time:
		return fmt.Sprint("time ", v.UnixMilli())
	case [16]byte:
		return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:])
	}
	return fmt.Sprint(v)
}

func compareAvro(t *testing.T, payload []byte) bool {
	var decoded any
	_, err := avroLibrary.Decode(payload, &decoded)
	for _, p := range avroProbes {
		got := show(must(p.reader.Read(framed(payload))))
		if want := showDecoded(decoded, p.Steps); err == nil && got != want && want != "too large" {
			t.Fatalf("%v of %x is %q, and the library has %q", p, payload, got, want)
		}
	}
	return err == nil
}

func TestAvroAgreesWithLibrary(t *testing.T) {
	mutations(t, avroSeeds(), compareAvro)
	wantNoAllocations(t, avroProbes, framed(avroSeeds()[2]))
}

func FuzzAvro(f *testing.F) {
	for _, seed := range avroSeeds() {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, payload []byte) { compareAvro(t, payload) })
}

// Each case would take years, or the whole stack, if a read took a step for every value.
func TestAvroWorkIsBounded(t *testing.T) {
	empty := `{"type":"record","name":"E0","fields":[]}`
	for i := 1; i < 60; i++ {
		empty = fmt.Sprintf(`{"type":"record","name":"E%d","fields":[{"name":"a","type":%s},{"name":"b","type":"E%d"}]}`, i, empty, i-1)
	}
	many := string(binary.AppendVarint(nil, 1<<62))
	for _, c := range []struct{ first, payload, want string }{
		{empty, "\x0e", "7"},
		{`{"type":"array","items":"null"}`, many + many + "\x00\x0e", "7"},
		{`{"type":"array","items":"double"}`, many + "\x00\x0e", "malformed"},
		{`{"type":"map","values":"null"}`, many + "\x00\x0e", "malformed"},
		{`["null","R"]`, strings.Repeat("\x02", 1<<20), "malformed"},
		{`"string"`, many, "malformed"},
	} {
		source := only(format.Avro, `{"type":"record","name":"R","fields":[{"name":"first","type":`+c.first+`},{"name":"n","type":"int"}]}`)
		if got := show(must(probes(source, "$.n")[0].reader.Read(framed([]byte(c.payload))))); got != c.want {
			t.Errorf("after %.50s: %s, want %s", c.first, got, c.want)
		}
	}
}

func TestNumberTexts(t *testing.T) {
	var p printer
	for _, c := range []struct {
		unscaled string
		scale    int
		want     string
	}{
		{"", 0, "0"}, {"\x00", -2, "0"}, {"\x05", -2, "500"}, {"\xfb", 3, "-0.005"}, {"\x80", 0, "-128"}, {"\xff\xff\x00", 1, "-25.6"},
		{"\x01\x00\x00\x00\x00\x00\x00\x00\x00", 2, "184467440737095516.16"}, {"\x01", maxScale + 1, "malformed"},
	} {
		if got := show(p.decimal([]byte(c.unscaled), c.scale)); got != c.want {
			t.Errorf("%x at scale %d is %s, want %s", c.unscaled, c.scale, got, c.want)
		}
	}
	for _, want := range []string{"0.1", "-42", "1000000", "1e+21", "1e-07"} {
		if got := show(p.float(must(strconv.ParseFloat(want, 32)), 32)); got != want {
			t.Errorf("the float %s is %s", want, got)
		}
	}
}
