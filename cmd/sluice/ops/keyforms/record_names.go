package keyforms

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/log/schema/format"
)

// acceptedByRecordName reports whether the stored keys are registered under their record names, and a JSON Schema under
// such a name accepts a text. Once the last key of a type or version is erased, nothing in the topic leads to it.
// A schema that cannot be read accepts nothing.
func (m *Mapper) acceptedByRecordName(ctx context.Context, text []byte) bool {
	registry, err := m.Registry()
	if err != nil {
		return false
	}
	subjects, err := registry.Subjects(ctx, true)
	if err != nil || slices.Contains(subjects, schemas.Key.Subject(m.Topic)) {
		return false
	}

	for _, prefix := range []string{m.Topic + "-", ""} { // TopicRecordNameStrategy, and RecordNameStrategy
		isRegistered := func(e *encoder) bool { return slices.Contains(subjects, prefix+e.schema.RecordName()) }
		if !slices.ContainsFunc(m.encoders, isRegistered) {
			continue
		}
		return slices.ContainsFunc(subjects, func(subject string) bool {
			name, ok := strings.CutPrefix(subject, prefix)
			ofTopic := strings.HasSuffix(subject, "-key") || strings.HasSuffix(subject, "-value")
			return ok && !ofTopic && m.typeAccepts(ctx, registry, subject, name, text)
		})
	}
	return false
}

// typeAccepts reports whether a version of a subject is a JSON Schema that has a record name and accepts a text.
func (m *Mapper) typeAccepts(ctx context.Context, registry *schemas.Registry, subject, name string, text []byte) bool {
	versions, err := registry.Versions(ctx, subject, true)
	return err == nil && slices.ContainsFunc(versions, func(v schemas.Version) bool {
		e, err := newEncoder(ctx, registry, v)
		return err == nil && e.schema.Type() == format.JSON && e.schema.RecordName() == name && m.mayBeTypeOf(e, text) && e.mayAccept(text)
	})
}

// mayBeTypeOf reports whether a text may be meant as a key of a schema's type. An open schema accepts nearly every object,
// also a mistyped key that is still stored. So a type that no stored key has must be the only one that declares its members.
func (m *Mapper) mayBeTypeOf(e *encoder, text []byte) bool {
	if slices.ContainsFunc(m.encoders, func(stored *encoder) bool { return stored.schema.RecordName() == e.schema.RecordName() }) {
		return true
	}
	return e.declaresMembers(text) && !slices.ContainsFunc(m.encoders, func(stored *encoder) bool { return stored.declaresMembers(text) })
}

// declaresMembers reports whether a text is a JSON object with members, and the schema has a field for each.
func (e *encoder) declaresMembers(text []byte) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return false
	}
	for name := range members {
		if !e.schema.HasField(name) {
			return false
		}
	}
	return len(members) > 0
}

// AddRecordVersions adds the versions that are registered under the record names of the known schemas. Once the last key
// of a version is erased, nothing in the topic leads to it. A subject that cannot be read adds nothing.
//
// It adds no other Avro or Protobuf type. That may be the type of a value, and accept a mistyped key that is still stored.
func (m *Mapper) AddRecordVersions(ctx context.Context) {
	registry, err := m.Registry()
	if err != nil {
		return
	}
	subjects, err := registry.Subjects(ctx, true)
	if err != nil || slices.Contains(subjects, schemas.Key.Subject(m.Topic)) {
		return
	}

	var names []string
	for _, e := range m.encoders {
		names = append(names, e.schema.RecordName())
	}
	for _, subject := range subjects {
		if !slices.Contains(names, subject) && !slices.Contains(names, strings.TrimPrefix(subject, m.Topic+"-")) {
			continue
		}
		versions, _ := registry.Versions(ctx, subject, true)
		for _, v := range versions {
			_ = m.add(ctx, registry, v) // Without it, the text is rejected.
		}
	}
}
