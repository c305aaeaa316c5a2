package keyforms

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/format"
)

// encoder encodes keys with one schema.
type encoder struct {
	id     int
	guid   string
	schema *format.Schema
}

func newEncoder(ctx context.Context, registry *schemas.Registry, v schemas.Version) (*encoder, error) {
	definition, err := registry.Resolve(ctx, v.Schema)
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", v.ID, err)
	}
	reserved, err := definition.Reserve(ctx)
	if err != nil {
		return nil, err
	}
	defer reserved.Release()

	schema, err := definition.Parse()
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", v.ID, err)
	}
	return &encoder{id: v.ID, guid: v.GUID, schema: schema}, memory.HoldFrom(ctx).Grow(schema.MemoryBytes())
}

// bodies returns the encodings of a text, of which there are none unless it matches the schema. unique is false if a
// producer may choose other bytes for the same text.
func (e *encoder) bodies(text []byte) (bodies [][]byte, unique bool) {
	if !json.Valid(text) {
		return nil, true
	}
	if e.schema.Type() == format.Protobuf {
		return e.messageBodies(text, e.schema.File().Messages())
	}

	body, err := e.schema.Encode(text, "")
	if err == nil {
		bodies = append(bodies, body)
	}
	if e.schema.Type() == format.JSON { // Such a key is printed as its producer wrote it.
		return append(bodies, text), true
	}
	return bodies, err != nil || avroIsUnique(e.schema.Avro(), make(map[*format.AvroNode]bool))
}

// mayAccept reports whether a text is valid under a JSON Schema, or the validation cannot decide that.
func (e *encoder) mayAccept(text []byte) bool {
	_, err := e.schema.Encode(text, "")
	failure, ok := errors.AsType[*format.FieldError](err)
	return err == nil || (ok && failure.Undecided)
}

// withoutDefaults removes the fields that an Avro record lacks, if they have the defaults of another version. A reader
// of that version sees the same key in both texts.
func (e *encoder) withoutDefaults(text []byte, versions []*encoder) []byte {
	var members map[string]json.RawMessage
	if e.schema.Type() != format.Avro || e.schema.Avro().Kind != format.AvroRecord || json.Unmarshal(text, &members) != nil {
		return text
	}
	known := make(map[string]json.RawMessage)
	for _, field := range e.schema.Avro().Fields {
		if value, has := members[field.Name]; has {
			known[field.Name] = value
		}
	}
	reduced, err := json.Marshal(known)
	if err != nil || len(known) == len(members) {
		return text
	}

	for _, other := range versions {
		full, fullErr := other.schema.Encode(text, "")
		completed, completedErr := other.schema.Encode(reduced, "")
		if fullErr == nil && completedErr == nil && bytes.Equal(full, completed) {
			return reduced
		}
	}
	return text
}

// messageBodies tries every message, because a printed key does not name its type.
func (e *encoder) messageBodies(text []byte, messages protoreflect.MessageDescriptors) (bodies [][]byte, unique bool) {
	unique = true
	for i := range messages.Len() {
		message := messages.Get(i)
		if body, err := e.schema.Encode(text, string(message.FullName())); err == nil {
			bodies = append(bodies, body)
			unique = unique && messageIsUnique(message, make(map[protoreflect.FullName]bool))
		}
		nested, nestedUnique := e.messageBodies(text, message.Messages())
		bodies = append(bodies, nested...)
		unique = unique && nestedUnique
	}
	return bodies, unique
}

// frame returns a body after the schema's ID, and as requested after its GUID and without a prefix.
func (e *encoder) frame(body []byte, byGUID, byHeader bool) (forms [][]byte) {
	if e.id > 0 {
		forms = append(forms, append(format.AppendID(nil, int32(e.id)), body...))
	}
	guid, _ := hex.DecodeString(strings.ReplaceAll(e.guid, "-", "")) // A registry need not have GUIDs.
	if byGUID && len(guid) == len(format.GUID{}) {
		forms = append(forms, append(format.AppendGUID(nil, format.GUID(guid)), body...))
	}
	if byHeader {
		if e.schema.Type() == format.Protobuf {
			_, body, _ = format.ParseIndexes(body) // Encode wrote them, and the header has them.
		}
		forms = append(forms, body)
	}
	return forms
}

// avroIsUnique rejects arrays and maps, whose blocks can have any size, and unions whose branches may print alike.
func avroIsUnique(n *format.AvroNode, visited map[*format.AvroNode]bool) bool {
	if visited[n] {
		return true
	}
	visited[n] = true

	parts := slices.DeleteFunc(slices.Clone(n.Branches), func(branch *format.AvroNode) bool { return branch.Kind == format.AvroNull })
	if n.Items != nil || len(parts) > 1 {
		return false
	}
	for _, field := range n.Fields {
		parts = append(parts, field.Type)
	}
	return !slices.ContainsFunc(parts, func(part *format.AvroNode) bool { return !avroIsUnique(part, visited) })
}

// messageIsUnique rejects the fields whose order or packing differs between Protobuf's libraries.
func messageIsUnique(m protoreflect.MessageDescriptor, visited map[protoreflect.FullName]bool) bool {
	if visited[m.FullName()] {
		return true
	}
	visited[m.FullName()] = true

	if m.ExtensionRanges().Len() > 0 || m.FullName() == "google.protobuf.Any" {
		return false
	}
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		oneof := field.ContainingOneof()
		reordered := oneof != nil && !oneof.IsSynthetic() && oneof.Fields().Len() < m.Fields().Len()
		if field.Cardinality() == protoreflect.Repeated || reordered {
			return false
		}
		if field.Message() != nil && !messageIsUnique(field.Message(), visited) {
			return false
		}
	}
	return true
}
