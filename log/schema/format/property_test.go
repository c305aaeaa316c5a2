package format

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// evolve calls read for each generated change that is accepted as backward compatible. SLUICE_SCHEMA_PAIRS sets the
// number of changes.
func evolve(t *testing.T, typ Type, write func(*generator) string, read func(r *rand.Rand, previous, next *Schema)) {
	t.Parallel()
	pairs, _ := strconv.Atoi(os.Getenv("SLUICE_SCHEMA_PAIRS"))
	accepted, rejected := 0, 0
	for seed := range uint64(max(pairs, 300)) {
		before, after := versions(seed, write)
		previous, next := mustParse(t, typ, before), mustParse(t, typ, after)
		again := mustParse(t, typ, previous.Canonical())
		if messages := Check(again, previous, Full, Strict); again.Identity() != previous.Identity() || messages != nil {
			t.Fatalf("%s differs from its canonical text: %q", before, messages)
		}
		if Check(next, previous, Backward, Strict) != nil {
			rejected++
		} else if before != after {
			accepted++
			read(rand.New(rand.NewPCG(seed, 2)), previous, next)
		}
	}
	if t.Logf("%d changes accepted, %d rejected", accepted, rejected); accepted < 20 || rejected < 20 {
		t.Error("the generator is one-sided")
	}
}

func TestCompatibleAvroReadsOldData(t *testing.T) {
	evolve(t, Avro, (*generator).avroSchema, func(r *rand.Rand, previous, next *Schema) {
		resolved, err := avro.Resolve(avro.MustParse(previous.Canonical()), avro.MustParse(next.Canonical()))
		for i := 0; i < 10 && err == nil; i++ {
			var value any
			var rest []byte
			if rest, err = resolved.Decode(mustEncode(t, previous, avroValue(r, previous.Avro(), 0)), &value); len(rest) > 0 {
				t.Fatalf("%d bytes are left", len(rest))
			}
		}
		if err != nil {
			t.Fatalf("%s\ncannot read\n%s\n%v", next.Canonical(), previous.Canonical(), err)
		}
	})
}

func TestCompatibleJSONAcceptsOldData(t *testing.T) {
	evolve(t, JSON, (*generator).jsonSchema, func(r *rand.Rand, previous, next *Schema) {
		for range 200 {
			if value := []byte(jsonValue(r, 0)); previous.Validate(value) == nil && next.Validate(value) != nil {
				t.Fatalf("%s\nrejects %s of\n%s", next.Canonical(), value, previous.Canonical())
			}
		}
	})
}

// fill sets fields to values that every type of their group can hold.
func fill(r *rand.Rand, m protoreflect.Message, depth int) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		if f.Cardinality() != protoreflect.Required && (r.IntN(4) == 0 || depth > 2) {
			continue
		}
		v := m.NewField(f)
		if f.IsList() {
			v = v.List().NewElement()
		}
		switch v.Interface().(type) {
		case protoreflect.Message:
			fill(r, v.Message(), depth+1)
		case int32:
			v = protoreflect.ValueOfInt32(1)
		case int64:
			v = protoreflect.ValueOfInt64(1)
		case string:
			v = protoreflect.ValueOfString("é")
		}
		if f.IsList() {
			m.Mutable(f).List().Append(v)
		} else {
			m.Set(f, v)
		}
	}
}

// keeps reports whether read has each value of written for which it has a field.
func keeps(read, written protoreflect.Message) bool {
	scalar := func(v protoreflect.Value) string {
		if b, ok := v.Interface().([]byte); ok {
			return string(b)
		}
		return v.String()
	}
	for w, want := range written.Range {
		r := read.Descriptor().Fields().ByNumber(w.Number())
		if r == nil {
			continue
		}
		if !read.Has(r) {
			return false
		}
		got := read.Get(r)
		if r.IsList() {
			got = got.List().Get(0)
		}
		if w.IsList() {
			want = want.List().Get(0)
		}
		if w.Message() != nil && !keeps(got.Message(), want.Message()) || w.Message() == nil && scalar(got) != scalar(want) {
			return false
		}
	}
	return true
}

func TestCompatibleProtobufReadsOldData(t *testing.T) {
	evolve(t, Protobuf, (*generator).protobufSchema, func(r *rand.Rand, previous, next *Schema) {
		for range 10 {
			written, read := dynamicpb.NewMessage(previous.File().Messages().Get(0)), dynamicpb.NewMessage(next.File().Messages().Get(0))
			fill(r, written, 0)
			b, err := proto.Marshal(written)
			if err == nil {
				err = proto.Unmarshal(b, read)
			}
			if err == nil {
				err = next.Validate(append([]byte{0}, b...))
			}
			if err != nil || !keeps(read, written) {
				t.Fatalf("%s\nreads %v as %v (%v) from\n%s", next.Canonical(), written, read, err, previous.Canonical())
			}
		}
	})
}

func TestAvroMatchesJava(t *testing.T) {
	classpath := os.Getenv("SLUICE_AVRO_CLASSPATH")
	if classpath == "" {
		t.Skip("needs Apache Avro: run compat/run avro")
	}
	var pairs []string
	for seed := range uint64(2000) {
		previous, next := versions(seed, (*generator).avroSchema)
		pairs = append(pairs, next+"\t"+previous)
	}
	java := exec.CommandContext(t.Context(), "java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath, "Compare")
	java.Stdin, java.Stderr = strings.NewReader(strings.Join(pairs, "\n")), os.Stderr
	out, err := java.Output()
	lines := slices.Collect(strings.Lines(string(out)))
	if err != nil || len(lines) != len(pairs) {
		t.Fatalf("Java printed %d lines for %d pairs: %v", len(lines), len(pairs), err)
	}
	for i, pair := range pairs {
		after, before, _ := strings.Cut(pair, "\t")
		reader, writer, verdict := mustParse(t, Avro, after), mustParse(t, Avro, before), "COMPATIBLE"
		messages := Check(reader, writer, Backward, Strict)
		if messages != nil {
			verdict = "INCOMPATIBLE"
		}
		if got := reader.Canonical() + "\t" + writer.Canonical() + "\t" + verdict + "\n"; got != lines[i] {
			t.Fatalf("seed %d: %s\nSluice: %sJava:   %s%q", i, pair, got, lines[i], messages)
		}
	}
}
