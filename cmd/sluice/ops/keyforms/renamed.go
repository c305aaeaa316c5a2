package keyforms

import (
	"encoding/json"
	"slices"

	"github.com/sluicelog/sluice/log/schema/format"
)

// bodiesAmong is bodies for a text that any of the versions may have printed. They can name a field differently.
func (e *encoder) bodiesAmong(text []byte, versions []*encoder) (bodies [][]byte, unique bool) {
	bodies, unique = e.bodies(e.withoutDefaults(e.withOwnNames(text, versions), versions))
	if e.schema.Type() != format.Protobuf || len(bodies) > 0 {
		return bodies, unique
	}

	for _, other := range versions { // Protobuf stores the numbers of fields, and not their names.
		if other.schema.Type() != format.Protobuf {
			continue
		}
		candidates, _ := other.bodies(text) // Its own call reports whether they are unique.
		for _, body := range candidates {
			if e.typeName(body) == other.typeName(body) {
				bodies = append(bodies, body)
			}
		}
	}
	return bodies, unique
}

// withOwnNames renames the members that are aliases of an Avro record's fields in any version.
func (e *encoder) withOwnNames(text []byte, versions []*encoder) []byte {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return text
	}

	changed := false
	for _, field := range e.avroFields() {
		for _, name := range namesOf(field.Name, versions) {
			isOwn := slices.ContainsFunc(e.avroFields(), func(f format.AvroField) bool { return f.Name == name })
			if members[field.Name] == nil && members[name] != nil && !isOwn {
				members[field.Name] = members[name]
				delete(members, name)
				changed = true
			}
		}
	}

	renamed, err := json.Marshal(members)
	if err != nil || !changed {
		return text
	}
	return renamed
}

// namesOf returns the names and aliases of the Avro fields that have a name or alias.
func namesOf(name string, versions []*encoder) (names []string) {
	for _, version := range versions {
		for _, field := range version.avroFields() {
			if all := append([]string{field.Name}, field.Aliases()...); slices.Contains(all, name) {
				names = append(names, all...)
			}
		}
	}
	return names
}

func (e *encoder) avroFields() []format.AvroField {
	if e.schema.Type() != format.Avro {
		return nil
	}
	return e.schema.Avro().Fields
}

// typeName returns the full name of a body's record or message, or the title of its JSON Schema, if it has one.
func (e *encoder) typeName(body []byte) string {
	indexes, _, _ := format.ParseIndexes(body) // Only Protobuf has and uses them.
	name, err := e.schema.RecordNameAt(indexes)
	if err != nil {
		return ""
	}
	return name
}
