package field

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

// Possible returns a value for each kind and type that a field can have in records of a schema, for selector.Filter.Check.
// A JSON document can have any field.
func Possible(schema *format.Schema, path *selector.FieldPath) []selector.FieldValue {
	switch schema.Type() {
	case format.Avro:
		return possibleAvro(layoutOf(schema), path.Steps)
	case format.Protobuf:
		return possibleProtobuf(schema.File().Messages(), path)
	default:
		return []selector.FieldValue{scalar(nil)}
	}
}

func possibleAvro(root *avroType, steps []selector.Step) (values []selector.FieldValue) {
	var types []*avroType
	seen := map[*avroType]bool{}
	var add func(*avroType)
	add = func(t *avroType) {
		if t == nil || seen[t] {
			return
		}
		if seen[t] = true; t.kind != avroUnion {
			types = append(types, t)
			return
		}
		for _, branch := range t.parts {
			add(branch)
		}
	}
	add(root)
	for _, step := range steps {
		outer := types
		types, seen = nil, map[*avroType]bool{}
		for _, t := range outer {
			if step.Name != nil {
				add(t.fields[string(step.Name)].typ)
			}
			if (t.kind == avroMap) == (step.Name != nil) {
				add(t.items)
			}
		}
	}
	for _, t := range types {
		v := selector.FieldValue{Kind: selector.Scalar, Type: t.typ}
		if t.kind == avroNull || t.kind >= avroRecord {
			v = composite
		} else if t.logical == avroDate || t.logical == avroTimestamp {
			v.Kind = selector.Time
		}
		values = append(values, v)
	}
	return values
}

// possibleProtobuf tries every message, because each record selects one.
func possibleProtobuf(messages protoreflect.MessageDescriptors, path *selector.FieldPath) (values []selector.FieldValue) {
	for i := range messages.Len() {
		switch p := newProtoPlan(messages.Get(i), path); {
		case messages.Get(i).IsMapEntry():
		case p.known == protoValue:
			values = append(values, scalar(nil))
		case len(p.hops) > 0:
			values = append(values, p.result())
		case p.constant.Kind != selector.Missing:
			values = append(values, p.constant)
		}
		values = append(values, possibleProtobuf(messages.Get(i).Messages(), path)...)
	}
	return values
}
