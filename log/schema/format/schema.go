package format

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Type is a schema format, spelled as in the schemaType field of the registry API.
type Type string

// The schema formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// ParseType converts a schemaType field. An empty field means Avro.
func ParseType(name string) (Type, error) {
	switch t := Type(name); t {
	case "":
		return Avro, nil
	case Avro, Protobuf, JSON:
		return t, nil
	}
	return "", fmt.Errorf("unknown schema type %.50q: use AVRO, PROTOBUF or JSON", name)
}

// The limits of a schema.
const (
	// MaxSchemaBytes limits the text of one schema.
	MaxSchemaBytes = 1 << 20
	// MaxTotalBytes limits the text of a schema together with its references.
	MaxTotalBytes = 4 << 20
	// MaxReferences limits the direct and indirect references of a schema.
	MaxReferences = 100
	// MaxDepth limits the nesting of a schema and of a payload.
	MaxDepth = 100
)

// ErrTooLarge is wrapped by the error for a schema that exceeds MaxSchemaBytes or MaxTotalBytes.
var ErrTooLarge = errors.New("the schema is too large")

// Reference is a resolved reference. Name is an Avro type name, a Protobuf import path or the URL in a $ref.
type Reference struct {
	Name string
	Text string
}

// Identity is equal for two schemas whose parsed forms are equal.
type Identity [sha256.Size]byte

// Schema is a parsed schema. It is immutable and safe for concurrent use.
type Schema struct {
	typ        Type
	canonical  string
	identity   func() Identity
	meaning    func() Identity
	flaw       error
	recordName string
	textBytes  int
	guesses    bool

	// One of these is set.
	avro     *avroSchema
	protobuf *protobufSchema
	json     *jsonSchema
}

// Flaw returns the reason why a new schema with this text is invalid, or nil. A flaw does not affect the bytes of a
// record, and other registries accept it. The flaws of references do not count.
func (s *Schema) Flaw() error { return s.flaw }

// UnsupportedPattern returns a pattern of a JSON schema or its references that validation cannot evaluate, or "".
func (s *Schema) UnsupportedPattern() string {
	if s.json == nil {
		return ""
	}
	return s.json.unsupported
}

// Parse parses a schema. references holds its direct and indirect references, in any order. If a name repeats,
// the first one counts. Protobuf is accepted as source text or as a FileDescriptorProto in base64.
// A caller that accepts new schemas must also check Schema.Flaw.
func Parse(t Type, text string, references []Reference) (*Schema, error) {
	s := &Schema{typ: t, textBytes: len(text)}
	var distinct []Reference
	seen := map[string]bool{}
	for _, r := range references {
		if !seen[r.Name] {
			seen[r.Name] = true
			distinct = append(distinct, r)
			s.textBytes += len(r.Text)
		}
	}
	switch {
	case len(text) > MaxSchemaBytes:
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is 1 MiB", ErrTooLarge, len(text))
	case s.textBytes > MaxTotalBytes:
		return nil, fmt.Errorf("%w: it has %d bytes with its references, and the limit is 4 MiB", ErrTooLarge, s.textBytes)
	case len(distinct) > MaxReferences:
		return nil, fmt.Errorf("the schema has %d direct and indirect references, and the limit is %d", len(distinct), MaxReferences)
	case !utf8.ValidString(text):
		return nil, errors.New("the schema is not valid UTF-8")
	}
	if err := s.parse(text, distinct); err != nil {
		return nil, err
	}
	s.meaning = sync.OnceValue(func() Identity {
		if s.typ == Protobuf {
			return s.hash(s.NormalForm())
		}
		return s.hash(s.Meaning())
	})
	if len(s.canonical) > MaxSchemaBytes { // The canonical text must parse again.
		return nil, fmt.Errorf("%w: its canonical text has %d bytes, and the limit is 1 MiB", ErrTooLarge, len(s.canonical))
	}
	return s, nil
}

func (s *Schema) parse(text string, references []Reference) (err error) {
	defer recoverTo(&err)
	switch s.typ {
	case Avro:
		return s.parseAvro(text, references)
	case Protobuf:
		return s.parseProtobuf(text, references)
	case JSON:
		return s.parseJSON(text, references)
	}
	return fmt.Errorf("unknown schema type %.50q: use AVRO, PROTOBUF or JSON", s.typ)
}

// recoverTo turns a panic in a schema library into an error, so that a client's input cannot stop the broker.
func recoverTo(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("the schema library failed on this input: %.200s", fmt.Sprint(r))
	}
}

func (s *Schema) hash(form string) Identity { return sha256.Sum256([]byte(string(s.typ) + form)) }

func (s *Schema) identify(form string) {
	identity := s.hash(form)
	s.identity = func() Identity { return identity }
}

// Type returns the format of the schema.
func (s *Schema) Type() Type { return s.typ }

// Canonical returns the text that a registry stores: Avro as Java's Schema.toString prints it, with referenced types
// by name; JSON without white space; Protobuf as reprinted source text without comments.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized returns the canonical text with sorted properties, and for Protobuf with sorted fields and imports and
// fully qualified names. It computes the text on each call.
func (s *Schema) Normalized() string {
	switch s.typ {
	case Avro:
		return printAvro(s.avro.root, avroStyle{sorted: true})
	case Protobuf:
		if s.flaw != nil { // Printing would drop the flaw.
			return s.canonical
		}
		return s.printProtobuf(protobufStyle{normalize: true})
	}
	return string(s.json.document.append(nil, jsonStyle{sorted: true}))
}

// NormalForm is a text that is equal for two schemas that are equal after normalization. It is only for comparing.
func (s *Schema) NormalForm() string {
	if s.protobuf != nil {
		return s.printProtobuf(protobufStyle{normalize: true, unordered: true})
	}
	return s.Normalized()
}

// Identity identifies the parsed form. It is the same for the ways in which clients print a Protobuf file, if they
// declare the same messages in the same order. For Avro it covers the referenced types, and is the same whether they
// are referenced or inlined. For the other formats it does not cover the references.
func (s *Schema) Identity() Identity { return s.identity() }

// RecordName returns the name that the record name strategies use: the full name of the Avro type or of the first
// Protobuf message, or the title of a JSON schema. It is empty if the schema has no such name.
func (s *Schema) RecordName() string { return s.recordName }

// HasField reports whether the Avro record, the first Protobuf message or the JSON object has a field with a name.
func (s *Schema) HasField(name string) bool {
	switch s.typ {
	case Avro:
		return slices.ContainsFunc(s.avro.root.Fields, func(f AvroField) bool { return f.Name == name })
	case Protobuf:
		m, err := s.Message(nil)
		return err == nil && m.Fields().ByName(protoreflect.Name(name)) != nil
	}
	return s.json.root.Properties[name] != nil
}

// RecordNameAt is RecordName for the Protobuf message that a frame selects. The other formats ignore indexes.
func (s *Schema) RecordNameAt(indexes Indexes) (string, error) {
	if s.typ != Protobuf {
		return s.recordName, nil
	}
	m, err := s.Message(indexes)
	if err != nil {
		return "", err
	}
	return string(m.FullName()), nil
}

// MemoryBytes estimates the memory that the parsed schema retains, for a cache.
func (s *Schema) MemoryBytes() int {
	size := 4<<10 + 32*s.textBytes
	switch s.typ {
	case Protobuf:
		size += s.protobuf.files.NumFiles() * 16 << 10 // Built-in imports have no text.
	case JSON:
		size += 64 * s.json.patternSize
	}
	return size
}

// Validate checks the bytes that follow the schema ID, as Frame.Body holds them. For Protobuf they start with the
// message indexes; use ValidateFrame if these can be in a header.
func (s *Schema) Validate(body []byte) error {
	_, err := s.ValidateFrame(&Frame{Body: body})
	return err
}

// ValidateFrame checks the payload of a frame. An error in a field is a *FieldError. A valid Avro or Protobuf
// payload is checked without allocating. work is the effort that the payload's size does not bound, in Avro values.
func (s *Schema) ValidateFrame(f *Frame) (work int, err error) {
	return s.ValidateWithin(context.Background(), f)
}

// ValidateWithin is ValidateFrame for a request. It returns memory.ErrFull if a JSON payload finds no memory in time.
func (s *Schema) ValidateWithin(ctx context.Context, f *Frame) (work int, err error) {
	switch s.typ {
	case Avro:
		return s.avro.validate(f.Body)
	case JSON:
		return s.json.validateEither(ctx, f.Body)
	}
	indexes, payload, err := f.Protobuf()
	if err != nil {
		return 0, err
	}
	m, err := s.Message(indexes)
	if err != nil {
		return 0, err
	}
	return 0, validateProtobuf(m, payload)
}

// Encode converts JSON text to the bytes that follow the schema ID. For Protobuf they start with the message indexes,
// and message is the full or simple name of the message type, or empty for the first one. The other formats ignore
// message. An error in a field is a *FieldError.
func (s *Schema) Encode(text []byte, message string) (body []byte, err error) {
	defer recoverTo(&err)
	switch s.typ {
	case Avro:
		body, err = s.avro.encode(text)
	case Protobuf:
		body, err = s.protobuf.encode(text, message)
	default:
		body, err = compactJSON(text)
	}
	if err == nil {
		err = s.Validate(body)
	}
	if err != nil {
		return nil, err
	}
	return body, nil
}
