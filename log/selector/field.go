package selector

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The functions that read a record with the schema of its writer.
const (
	fieldFunction    = "field"
	keyFieldFunction = "key_field"
)

// FieldPath names a part of a key or value that was written with a schema.
type FieldPath struct {
	InKey bool
	Steps []Step

	text string
	path path
}

// Step selects a member by its name or, if Name is nil, an element by its index.
type Step struct {
	Name  []byte
	Index int
}

// ParseFieldPath parses a path such as $.customer.id.
func ParseFieldPath(text string, inKey bool) (*FieldPath, error) {
	steps, at, expected := parsePath(text)
	if expected != "" {
		return nil, fmt.Errorf("expected %s at character %d of the path", expected, utf8.RuneCountInString(text[:at])+1)
	}
	return newFieldPath(text, steps, inKey), nil
}

func newFieldPath(text string, steps path, inKey bool) *FieldPath {
	p := &FieldPath{InKey: inKey, text: text, path: steps}
	for _, s := range steps {
		p.Steps = append(p.Steps, Step{s.name, s.index})
	}
	return p
}

func (p *FieldPath) function() string {
	if p.InKey {
		return keyFieldFunction
	}
	return fieldFunction
}

// String returns the field as index.keys names it.
func (p *FieldPath) String() string { return p.function() + ":" + p.text }

// InJSON returns the field of a JSON document. Unlike json(), it reads the last of several members with one name.
func (p *FieldPath) InJSON(document []byte) FieldValue {
	c := cursor{b: document, last: true}
	v := c.field(p.path)
	if c.repeated {
		v.Former = new((&cursor{b: document}).field(p.path))
	}
	return v
}

func (c *cursor) field(p path) FieldValue {
	switch text, failed := c.find(p); {
	case failed:
		return FieldValue{Kind: Malformed}
	case text == nil:
		return FieldValue{}
	case !c.quoted && (text[0] == '-' || isDigit(text[0])):
		return FieldValue{Kind: Scalar, Type: Number, Text: text}
	default:
		return FieldValue{Kind: Scalar, Text: text}
	}
}

// FieldKind classifies the result of reading a field.
type FieldKind int8

// The kinds of results. Only Scalar and Time have a text.
const (
	// Missing is a null, or a field that the writer's schema lacks.
	Missing FieldKind = iota
	// Malformed is a key or value that names no schema, or that does not follow its schema.
	Malformed
	// Composite is a record, message, array or map. It is not null, and it compares with nothing.
	Composite
	// Scalar is a string, bytes, an enum symbol, a number or a boolean.
	Scalar
	// Time is a point in time. Its text is the milliseconds since 1970.
	Time
)

// FieldValue is a field of one record, in the form that filters compare and indexes hash.
type FieldValue struct {
	Kind  FieldKind
	Text  []byte
	Type  FieldType // of a Scalar
	Nanos int32     // of a Time, after its last whole millisecond
	// Former is set if release 0.3 reads another kind or text. Indexes hold both, so that they survive a rollback.
	Former *FieldValue
}

func (f *FieldValue) value() value {
	switch f.Kind {
	case Malformed:
		return value{form: failed}
	case Missing:
		return value{}
	case Composite:
		return value{form: opaque}
	case Time:
		n, _ := parseNumber(f.Text)
		return value{form: loose, typ: instant, nanos: f.Nanos, b: f.Text, n: n}
	default:
		return value{form: loose, typ: f.Type, b: f.Text}
	}
}

// Schemas gives access to the schemas that records name. An id must always resolve to the same schema.
type Schemas interface {
	Reader(*FieldPath) FieldReader
}

// FieldReader reads one field. It is not safe for concurrent use.
type FieldReader interface {
	// Read returns the field, which is valid as long as the record is, and until the next call. Its only errors wrap
	// ErrUnknownSchema.
	Read(*batch.Record) (FieldValue, error)
}

// ErrUnknownSchema means that a record names a schema that is not available now. The schema may arrive later, so the
// record is neither a match nor a miss.
var ErrUnknownSchema = errors.New("unknown schema")

// UnknownSchemaError is ErrUnknownSchema for one schema.
type UnknownSchemaError struct {
	// Schema is how the record names it, such as "id 7".
	Schema string
	Reason error
	// Arrived, if set, reports whether the schema is available by now.
	Arrived func() bool
}

// Error names the schema and the reason.
func (e *UnknownSchemaError) Error() string {
	return fmt.Sprintf("%v %s: %v", ErrUnknownSchema, e.Schema, e.Reason)
}

// Unwrap returns ErrUnknownSchema.
func (e *UnknownSchemaError) Unwrap() error { return ErrUnknownSchema }

// Reader returns a reader of the field. With nil for schemas, every schema is unknown.
func (p *FieldPath) Reader(schemas Schemas) FieldReader {
	if schemas == nil {
		return noSchemas{}
	}
	return schemas.Reader(p)
}

type noSchemas struct{}

var errNoSchemas = fmt.Errorf("%w: no schema registry is available", ErrUnknownSchema)

func (noSchemas) Read(*batch.Record) (FieldValue, error) { return FieldValue{}, errNoSchemas }

// SchemaFields reports whether the filter uses key_field() and field().
func (f *Filter) SchemaFields() (inKey, inValue bool) {
	for _, field := range f.schemaFields {
		inKey, inValue = inKey || field.path.InKey, inValue || !field.path.InKey
	}
	return inKey, inValue
}

// Matcher returns a matcher for a partition. It reads field() and key_field() with schemas, which may be nil.
func (f *Filter) Matcher(partition int32, schemas Schemas) *Matcher {
	fields := extracted{headers: make([][]byte, len(f.headers)), paths: make([]pathValue, len(f.paths))}
	m := &Matcher{filter: f, fields: fields, partition: partition}
	if len(f.schemaFields) > 0 {
		m.readers = make([]FieldReader, len(f.paths))
	}
	for _, field := range f.schemaFields {
		if m.readers[field.slot] == nil {
			m.readers[field.slot] = field.path.Reader(schemas)
		}
	}
	return m
}

// schemaField is field() or key_field().
type schemaField struct {
	path    *FieldPath
	slot    int
	against []fmt.Stringer // the operands and patterns that it is compared with
}

// String spells the field.
func (f *schemaField) String() string { return f.path.function() + "(" + quote(f.path.text) + ")" }

func (*schemaField) numeric() bool { return false }

func (f *schemaField) load(m *Matcher) value {
	cached := &m.fields.paths[f.slot]
	if !cached.read {
		*cached = pathValue{f.extract(m), true}
	}
	return cached.value
}

func (f *schemaField) extract(m *Matcher) value {
	v, err := m.readers[f.slot].Read(m.record)
	if err != nil {
		m.unresolved = err
		return value{form: failed}
	}
	if m.revised = m.revised || v.Former != nil; m.former {
		if v.Former != nil {
			v = *v.Former
		}
		v.Type = Untyped
	}
	m.bad = m.bad || v.Kind == Malformed
	return v.value()
}

// parseTime returns the milliseconds since 1970 of a date or an RFC 3339 time.
func parseTime(text []byte) (int64, bool) {
	for _, layout := range [...]string{time.RFC3339Nano, time.DateOnly} {
		if t, err := time.Parse(layout, string(text)); err == nil {
			return t.UnixMilli(), true
		}
	}
	return 0, false
}

// noteComparison prepares a comparison if its first side is a schema field.
func noteComparison(side operand, other fmt.Stringer) {
	if field, ok := side.(*schemaField); ok {
		field.against = append(field.against, other)
		if t, isText := other.(*quotedText); isText && t.literal == nil {
			t.literal = NewLiteral(t.b)
		}
	}
}

// IndexNumber returns the number under which an index files a field's text, so that 42 and 42.0 are found together.
// It returns false for other text, and for numbers too large for a float64 to tell apart.
func IndexNumber(text []byte) (float64, bool) {
	n, ok := parseNumber(text)
	if f := n.float(); f != 0 {
		return f, ok && math.Abs(f) < 1<<53
	}
	return 0, ok // without the sign of -0
}

// IndexSpelling returns the text under which an index files a Number besides its own. The two differ for a number that
// is too long or too large for IndexNumber. buf must be empty.
func IndexSpelling(buf, text []byte) []byte {
	if len(text) < 16 && !bytes.ContainsAny(text, "eE") {
		return append(buf, text...)
	}
	if _, ok := IndexNumber(text); ok && len(text) <= maxDigits/2 {
		return append(buf, text...)
	}
	return canonical(buf, text)
}

// fieldNeed is need for a schema field.
func fieldNeed(f *schemaField, values []operand) (Need, bool) {
	n := Need{Field: f.path.String()}
	for _, v := range values {
		switch v := v.(type) {
		case *quotedText:
			n.Values = append(n.Values, v.literal.IndexTexts()...)
		case *numberValue:
			if _, ok := IndexNumber(v.text); !ok {
				return n, false
			}
			n.Values = append(n.Values, v.text)
		default:
			return n, false
		}
	}
	return n, true
}
