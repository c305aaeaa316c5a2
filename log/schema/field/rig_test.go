package field

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// only has one schema, with the id 1.
func only(t format.Type, text string) Source {
	schema := must(format.Parse(t, text, nil))
	return func(ref Ref) (*format.Schema, error) {
		if ref.ID != 1 && ref.GUID != (format.GUID{1}) {
			return nil, errors.New("it is not registered")
		}
		return schema, nil
	}
}

func framed(body []byte) *batch.Record {
	return &batch.Record{Value: append(format.AppendID(nil, 1), body...)}
}

func show(v selector.FieldValue) string {
	return [...]string{"missing", "malformed", "composite", "", "time "}[v.Kind] + string(v.Text)
}

// probe is a path and its reader, which is reused so that state left over from another record shows.
type probe struct {
	*selector.FieldPath
	reader selector.FieldReader
}

func probes(s Source, paths ...string) (all []probe) {
	for _, text := range paths {
		path := must(selector.ParseFieldPath(text, false))
		all = append(all, probe{path, s.Reader(path)})
	}
	return all
}

// mutations runs compare on the seeds, and on changes and splices of them. compare reports whether the library
// decoded its input.
func mutations(t *testing.T, seeds [][]byte, compare func(*testing.T, []byte) bool) {
	for _, seed := range seeds {
		if !compare(t, seed) {
			t.Fatalf("the library rejects the seed %x", seed)
		}
	}
	rng, decoded := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		b := slices.Clone(seeds[rng.IntN(len(seeds))])
		for range rng.IntN(3) {
			b = append(b, seeds[rng.IntN(len(seeds))]...)
		}
		for i := rng.IntN(3); i > 0 && len(b) > 0; i-- {
			b[rng.IntN(len(b))] = byte(rng.IntN(1 << (1 + rng.IntN(8))))
		}
		if compare(t, b) {
			decoded++
		}
	}
	if decoded < 500 {
		t.Errorf("only %d inputs could be compared", decoded)
	}
}

func wantNoAllocations(t *testing.T, all []probe, r *batch.Record) {
	for _, p := range all {
		if n := testing.AllocsPerRun(10, func() { p.reader.Read(r) }); n > 0 {
			t.Errorf("%v: %v allocations", p, n)
		}
	}
}

func TestFraming(t *testing.T) {
	source, document := only(format.JSON, `{"type":"object"}`), []byte(`{"a":{"b":"x"}}`)
	inHeader := func(name string, ids ...[]byte) (headers []batch.RecordHeader) {
		for _, id := range ids {
			headers = append(headers, batch.RecordHeader{Key: name, Value: id})
		}
		return headers
	}
	guid, other := format.AppendGUID(nil, format.GUID{1}), format.AppendID(nil, 2)
	for i, c := range []struct {
		record batch.Record
		inKey  bool
		want   string
	}{
		{*framed(document), false, "x"},
		{*framed(document), true, "missing"},
		{batch.Record{Key: framed(document).Value}, true, "x"},
		{batch.Record{Value: slices.Concat(guid, document)}, false, "x"},
		{batch.Record{Value: document, Headers: inHeader(format.ValueHeader, other, guid)}, false, "x"},
		{batch.Record{Value: document, Headers: inHeader(format.KeyHeader, guid)}, false, "malformed"},
		{batch.Record{Headers: inHeader(format.ValueHeader, other)}, false, "missing"},
		{*framed(document[:8]), false, "malformed"},
		{batch.Record{Value: slices.Concat(other, document)}, false, "unknown schema id 2: it is not registered"},
	} {
		v, err := source.Reader(must(selector.ParseFieldPath("$.a.b", c.inKey))).Read(&c.record)
		got := show(v)
		if errors.Is(err, selector.ErrUnknownSchema) {
			got = fmt.Sprint(err)
		}
		if got != c.want {
			t.Errorf("case %d: %s, want %s", i, got, c.want)
		}
	}
}
