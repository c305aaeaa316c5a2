package selector

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
	"strings"
)

// form is what a value is.
type form int8

const (
	absent form = iota // null, or not there
	opaque             // there, but without a value to compare
	failed             // it could not be found out
	loose              // bytes of the record: a number when they read as one
	exact              // between quotes: text, whatever it looks like
	numeric
)

// value is an operand's value for one record.
type value struct {
	form    form
	typ     FieldType
	nanos   int32 // of an instant, after its last whole millisecond
	b       []byte
	n       decimal
	literal *Literal
}

// operand is one side of a comparison.
type operand interface {
	String() string
	// numeric tells that it is a number for every record.
	numeric() bool
	load(m *Matcher) value
}

type plainField int8

const (
	keyField plainField = iota
	valueField
	timestampField
	partitionField
	offsetField
)

// String is the field's name.
func (f plainField) String() string {
	return [...]string{"key", "value", "timestamp", "partition", "offset"}[f]
}

func (f plainField) numeric() bool { return f >= timestampField }

func (f plainField) load(m *Matcher) value {
	switch f {
	case keyField:
		return bytesOf(m.record.Key)
	case valueField:
		return bytesOf(m.record.Value)
	case timestampField:
		return value{form: numeric, n: whole(m.record.Timestamp)}
	case partitionField:
		return value{form: numeric, n: whole(int64(m.partition))}
	default:
		return value{form: numeric, n: whole(int64(m.record.Offset))}
	}
}

func bytesOf(b []byte) value {
	if b == nil {
		return value{}
	}
	return value{form: loose, b: b}
}

// headerField is the last header of a name, as Kafka's clients look one up.
type headerField struct {
	name string
	slot int
}

// String spells the field.
func (f *headerField) String() string { return "header(" + quote(f.name) + ")" }

func (*headerField) numeric() bool { return false }

func (f *headerField) load(m *Matcher) value { return bytesOf(m.header(f)) }

type jsonField struct {
	text string
	path path
	slot int
	// function is json or schema_json.
	function string
}

// String spells the field.
func (f *jsonField) String() string { return f.function + "(" + quote(f.text) + ")" }

func (*jsonField) numeric() bool { return false }

func (f *jsonField) load(m *Matcher) value {
	cached := &m.fields.paths[f.slot]
	if !cached.read {
		*cached = pathValue{f.extract(m), true}
	}
	return cached.value
}

func (f *jsonField) extract(m *Matcher) value {
	if m.record.Value == nil {
		return value{}
	}
	document := m.record.Value
	if f.function == schemaJSON {
		document = withoutSchemaHeader(document)
	}
	b, bad := f.path.find(document)
	if bad {
		m.bad = true
		return value{form: failed}
	}
	return bytesOf(b)
}

type quotedText struct {
	b       []byte
	literal *Literal // set if the text is compared with a schema field
}

// String spells the text.
func (t *quotedText) String() string { return quote(string(t.b)) }

func (*quotedText) numeric() bool { return false }

func (t *quotedText) load(*Matcher) value {
	return value{form: exact, b: t.b, literal: t.literal}
}

type numberValue struct {
	text []byte
	n    decimal
}

// String is the number as it was written.
func (v *numberValue) String() string { return string(v.text) }

func (*numberValue) numeric() bool { return true }

func (v *numberValue) load(*Matcher) value { return value{form: numeric, b: v.text, n: v.n} }

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// time reads the text that a timestamp is compared with.
func (p *parser) time(at token, t *quotedText) (operand, error) {
	if millis, ok := parseTime(t.b); ok {
		return &timeValue{numberValue{n: whole(millis)}, t.String()}, nil
	}
	return nil, p.fail(at.at, "milliseconds since 1970, or a time such as '2026-01-31' or '2026-01-31T13:00:00Z'", at.String())
}

// timeValue is a number that was written as a time.
type timeValue struct {
	numberValue
	spelled string
}

// String is the time as it was written.
func (v *timeValue) String() string { return v.spelled }

// comparer compares the values of one record.
type comparer struct {
	// former selects the former rules (Matcher.KeepFormerMatches), and revised reports that they might decide otherwise.
	former, revised bool
	// bad reports that a part could not be evaluated.
	bad bool
}

// order compares two values: below 0, 0 or above 0. known is false where there is no answer; differ
// then tells that they are not the same all the same.
func (c *comparer) order(a, b value) (order int, known, differ bool) {
	switch {
	case a.form <= failed || b.form <= failed:
		return 0, false, false
	case a.typ != Untyped && b.literal != nil:
		return c.orderLiteral(&a, b.literal)
	case b.typ != Untyped && a.literal != nil:
		order, known, differ = c.orderLiteral(&b, a.literal)
		return -order, known, differ
	case a.form == exact || b.form == exact:
	case a.parse() && b.parse():
		c.revised = c.revised || max(len(a.b), len(b.b)) > maxDigits || math.IsInf(a.n.f, 0) || math.IsInf(b.n.f, 0)
		return c.numbers(&a, &b), true, false
	case a.form == numeric || b.form == numeric:
		return 0, false, true
	}
	return bytes.Compare(a.b, b.b), true, false
}

// parse sets n, and reports whether the value is a number.
func (v *value) parse() (ok bool) {
	switch {
	case v.form == numeric || v.typ == instant:
		return true
	case v.typ >= Number:
		v.n, ok = parseTypedNumber(v.b)
	default:
		v.n, ok = parseNumber(v.b)
	}
	return ok
}

// numbers compares two parsed values exactly.
func (c *comparer) numbers(a, b *value) int {
	order := a.n.compare(b.n)
	switch {
	case order != 0 || c.former:
		return order
	case a.typ == instant && b.typ == instant:
		order = cmp.Compare(a.nanos, b.nanos)
	case (!a.n.whole || !b.n.whole) && !bytes.Equal(a.b, b.b):
		var bufA, bufB [20]byte
		order = compareDigits(a.digits(bufA[:0]), b.digits(bufB[:0]))
	}
	c.revised = c.revised || order != 0
	return order
}

func (v *value) digits(buf []byte) []byte {
	if v.b == nil {
		return strconv.AppendInt(buf, v.n.i, 10)
	}
	return v.b
}
