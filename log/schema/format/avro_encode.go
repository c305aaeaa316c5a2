package format

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

const (
	maxEncodeSteps  = 5_000_000
	maxEncodedBytes = 16 << 20
)

// avroEncoder converts JSON to Avro's binary encoding. The library reads only Avro's own JSON encoding, in which bytes
// are code points and logical types are their underlying values. Sluice shows bytes as base64, decimals as numbers
// and times as text, and must accept what it shows.
type avroEncoder struct {
	out   []byte
	steps int
	// inDefault is set within a field's default, which has the notation of the specification.
	inDefault bool
}

func (s *avroSchema) encode(text []byte) ([]byte, error) {
	d, err := parseDocument(text, 2*MaxDepth) // A tagged union adds a level.
	if err != nil {
		return nil, err
	}
	e := avroEncoder{out: []byte{}}
	failure := e.value(s.root, d, 0)
	if e.exhausted() {
		failure = fieldErrorf("the value is too large or too ambiguous to encode")
	}
	if failure == nil && s.root.Kind == AvroBytes { // Serializers write the bytes without their length.
		_, size := binary.Varint(e.out)
		return e.out[size:], nil
	}
	return e.out, failure.orNil()
}

func (e *avroEncoder) exhausted() bool {
	return e.steps > maxEncodeSteps || len(e.out) > maxEncodedBytes
}

func mismatch(n *AvroNode, d *document) *FieldError {
	return fieldErrorf("expected %s, got %s", n.describe(), d.kind)
}

func (n *AvroNode) describe() string {
	switch {
	case n.Kind == AvroUnion:
		var labels []string
		for _, branch := range n.Branches[:min(len(n.Branches), 10)] {
			labels = append(labels, branch.describe())
		}
		return "one of [" + clip(strings.Join(labels, ", "), 300) + "]"
	case n.Logical == "decimal":
		return "decimal(" + strconv.Itoa(n.Precision) + "," + strconv.Itoa(n.Scale) + ")"
	case n.Name != "":
		return n.Kind.String() + " " + n.Name
	case n.Logical != "":
		return n.Kind.String() + " (" + n.Logical + ")"
	}
	return n.Kind.String()
}

// takes reports whether the JSON type of d can represent a value of n.
func (n *AvroNode) takes(d *document) bool {
	switch n.Kind {
	case AvroNull:
		return d.kind == jsonNull
	case AvroBoolean:
		return d.kind == jsonBoolean
	case AvroInt, AvroLong:
		return d.kind == jsonNumber || d.kind == jsonString && n.Logical != ""
	case AvroFloat, AvroDouble:
		return d.kind == jsonNumber || d.kind == jsonString && slices.Contains([]string{"NaN", "+Inf", "-Inf", "Infinity", "-Infinity"}, d.text)
	case AvroRecord, AvroMap:
		return d.kind == jsonObject
	case AvroArray:
		return d.kind == jsonArray
	}
	return n.Kind == AvroUnion || d.kind == jsonString || d.kind == jsonNumber && n.Logical == "decimal"
}

func (e *avroEncoder) long(v int64) { e.out = binary.AppendVarint(e.out, v) }

func (e *avroEncoder) string(s string) {
	e.long(int64(len(s)))
	e.out = append(e.out, s...)
}

func (e *avroEncoder) value(n *AvroNode, d *document, depth int) *FieldError {
	e.steps += 1 + len(d.text)/64 + len(d.members) + (len(n.Symbols)+len(n.Branches))/16
	switch {
	case depth > MaxDepth || e.exhausted():
		return tooDeep()
	case !n.takes(d):
		return mismatch(n, d)
	}
	switch n.Kind {
	case AvroBoolean:
		if e.out = append(e.out, 0); d.text == "true" {
			e.out[len(e.out)-1] = 1
		}
	case AvroInt, AvroLong:
		return e.integer(n, d)
	case AvroFloat, AvroDouble:
		return e.float(n, d)
	case AvroString:
		e.string(d.text)
	case AvroBytes, AvroFixed:
		return e.bytes(n, d)
	case AvroEnum:
		i := slices.Index(n.Symbols, d.text)
		if i < 0 {
			return fieldErrorf("enum %s has no symbol %.100q: use one of %s", n.Name, d.text, clip(strings.Join(n.Symbols[:min(len(n.Symbols), 20)], ", "), 300))
		}
		e.long(int64(i))
	case AvroRecord:
		return e.record(n, d, depth+1)
	case AvroArray, AvroMap:
		return e.block(n, d, depth+1)
	case AvroUnion:
		return e.union(n, d, depth)
	}
	return nil
}

func (e *avroEncoder) integer(n *AvroNode, d *document) *FieldError {
	var v int64
	var err error
	if d.kind == jsonString {
		if v, err = parseAvroTime(n.Logical, d.text); err != nil {
			return fieldErrorf("%.100q is not a valid %s: %v", d.text, n.Logical, err)
		}
	} else if v, err = strconv.ParseInt(d.text, 10, 64); err != nil {
		r, ok := new(big.Rat).SetString(d.text)
		if !ok || !r.IsInt() || !r.Num().IsInt64() {
			return fieldErrorf("%.100s is not a whole number that fits %s", d.text, n.Kind)
		}
		v = r.Num().Int64()
	}
	if n.Kind == AvroInt && v != int64(int32(v)) {
		return fieldErrorf("%.100s does not fit int", d.text)
	}
	e.long(v)
	return nil
}

func (e *avroEncoder) float(n *AvroNode, d *document) *FieldError {
	bits := 64
	if n.Kind == AvroFloat {
		bits = 32
	}
	f, err := strconv.ParseFloat(d.text, bits)
	switch {
	case err != nil && !e.inDefault:
		return fieldErrorf("%.100s does not fit %s", d.text, n.Kind)
	case n.Kind == AvroFloat:
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	default:
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *avroEncoder) bytes(n *AvroNode, d *document) *FieldError {
	var b []byte
	var err error
	switch {
	case e.inDefault && d.kind == jsonString:
		for _, r := range d.text {
			b = append(b, byte(r))
		}
	case n.Logical == "decimal":
		b, err = decimalBytes(n, d.text)
		e.steps += len(b)
	case n.Logical == "uuid":
		b, err = uuidBytes(d.text)
	case n.Logical == "duration":
		b, err = durationBytes(d.text)
	default:
		if b, err = base64.StdEncoding.Strict().DecodeString(d.text); err != nil {
			return fieldErrorf("expected %s in base64, got %.100q", n.describe(), d.text)
		}
	}
	switch {
	case err != nil:
		return fieldErrorf("%.100q is not a valid %s: %v", d.text, n.describe(), err)
	case n.Kind == AvroBytes:
		e.long(int64(len(b)))
	case len(b) != n.Size:
		return fieldErrorf("fixed %s needs %d bytes, got %d", n.Name, n.Size, len(b))
	}
	e.out = append(e.out, b...)
	return nil
}

func (e *avroEncoder) block(n *AvroNode, d *document, depth int) *FieldError {
	if count := len(d.items) + len(d.members); count > 0 {
		e.long(int64(count))
	}
	for i, item := range d.items {
		if err := e.value(n.Items, item, depth); err != nil {
			return err.at(i)
		}
	}
	for _, m := range d.members {
		e.string(m.name)
		e.steps += len(m.name) / 64
		if err := e.value(n.Items, m.value, depth); err != nil {
			return err.in(m.name)
		}
	}
	e.long(0)
	return nil
}

func (e *avroEncoder) record(n *AvroNode, d *document, depth int) *FieldError {
	e.steps += len(n.Fields)
	given := make(map[string]*document, len(n.Fields))
	for i := range n.Fields {
		given[n.Fields[i].Name] = nil
	}
	for _, m := range d.members {
		if _, known := given[m.name]; !known && !e.inDefault {
			return fieldErrorf("record %s has no such field", n.Name).in(m.name)
		}
		given[m.name] = m.value
	}
	for i := range n.Fields {
		if err := e.field(&n.Fields[i], given[n.Fields[i].Name], depth); err != nil {
			return err.in(n.Fields[i].Name)
		}
	}
	return nil
}

// field encodes the default if d is nil, or else null if the field allows it.
func (e *avroEncoder) field(f *AvroField, d *document, depth int) *FieldError {
	switch {
	case d != nil:
		return e.value(f.Type, d, depth)
	case f.defaultValue != nil:
		defer func(outer bool) { e.inDefault = outer }(e.inDefault)
		e.inDefault = true
		return e.value(f.Type, f.defaultValue, depth)
	case e.value(f.Type, &document{kind: jsonNull}, depth) != nil:
		return fieldErrorf("the field is missing and has no default: give a value of type %s", f.Type.describe())
	}
	return nil
}

// preference orders the branches that take a value, so that the first one to succeed changes it least.
func (n *AvroNode) preference(d *document) int {
	switch {
	case n.Logical == "decimal" && d.kind == jsonNumber, n.Kind == AvroMap, n.Kind == AvroString:
		return 1
	case n.Kind == AvroDouble, n.Kind == AvroRecord && len(n.Fields) != len(d.members):
		return 2
	case n.Kind == AvroFloat:
		return 3
	case n.Logical != "":
		return 4
	case n.Kind == AvroBytes, n.Kind == AvroFixed:
		return 5
	}
	return 0
}

// union accepts a plain value, or else an object with one member that names the branch, as Avro's JSON encoding has it.
func (e *avroEncoder) union(n *AvroNode, d *document, depth int) *FieldError {
	var candidates []int
	for i, branch := range n.Branches {
		if branch.takes(d) {
			candidates = append(candidates, i)
		}
	}
	if e.steps += len(candidates); !e.inDefault {
		slices.SortStableFunc(candidates, func(i, j int) int { return n.Branches[i].preference(d) - n.Branches[j].preference(d) })
	}
	var deepest *FieldError
	start := len(e.out)
	try := func(i int, d *document) bool {
		e.out = binary.AppendVarint(e.out[:start], int64(i))
		err := e.value(n.Branches[i], d, depth)
		if err != nil {
			if e.steps += 16; deepest == nil || len(err.Path) > len(deepest.Path) {
				deepest = err
			}
		}
		return err == nil
	}
	for _, i := range candidates {
		if try(i, d) {
			return nil
		}
		if e.exhausted() {
			return deepest
		}
	}
	for i := 0; i < len(n.Branches) && len(d.members) == 1; i++ {
		if tag := d.members[0]; tag.name == n.Branches[i].label() {
			if deepest = nil; try(i, tag.value) {
				return nil
			}
		}
	}
	if deepest == nil {
		return mismatch(n, d)
	}
	return deepest
}
