package format

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufCheck matches messages by name and fields by number.
type protobufCheck struct {
	*check
	seen  map[[2]protoreflect.MessageDescriptor]bool
	queue [][2]protoreflect.MessageDescriptor // reader and writer
}

func checkProtobuf(c *check, reader, writer protoreflect.FileDescriptor) bool {
	if reader.Package() != writer.Package() {
		return c.fail(label("package"), "keep the package, or use another subject",
			"it is %q in the %s schema and %q in the %s schema", writer.Package(), c.writer, reader.Package(), c.reader)
	}
	p := protobufCheck{check: c, seen: map[[2]protoreflect.MessageDescriptor]bool{}}
	p.declared(reader.Messages(), writer.Messages())
	for i := 0; i < len(p.queue) && c.spend(1, 0); i++ {
		p.message(p.queue[i][0], p.queue[i][1])
	}
	return len(c.messages) == 0
}

// label is a location that is not a path in a value.
type label string

func (l label) String() string { return string(l) }

func fieldLabel(f protoreflect.FieldDescriptor) label {
	return label(fmt.Sprintf("%s (field %d)", f.FullName(), f.Number()))
}

func (c *protobufCheck) enqueue(r, w protoreflect.MessageDescriptor) {
	if pair := [2]protoreflect.MessageDescriptor{r, w}; !c.seen[pair] {
		c.seen[pair] = true
		c.queue = append(c.queue, pair)
	}
}

func (c *protobufCheck) declared(readers, writers protoreflect.MessageDescriptors) {
	for i := range writers.Len() {
		w := writers.Get(i)
		switch r := readers.ByName(w.Name()); {
		case w.IsMapEntry():
		case r == nil:
			c.fail(label(w.FullName()), c.either("keep the message, even if it is unused", "declare it in a referenced schema, or use BACKWARD compatibility"),
				"the message is in the %s schema but not in the %s schema", c.writer, c.reader)
		default:
			c.enqueue(r, w)
			c.declared(r.Messages(), w.Messages())
		}
	}
}

func (c *protobufCheck) message(r, w protoreflect.MessageDescriptor) {
	c.spend(r.Fields().Len()+w.Fields().Len(), 0)
	required := func(f protoreflect.FieldDescriptor) bool { return f != nil && f.Cardinality() == protoreflect.Required }
	oneSided := func(f protoreflect.FieldDescriptor, side string) {
		c.fail(fieldLabel(f), "keep required fields, and make new fields optional", "the field is required only in the %s schema", side)
	}
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		read := r.Fields().ByNumber(written.Number())
		if required(written) && !required(read) {
			oneSided(written, c.writer)
		}
		if read != nil {
			c.field(read, written)
		}
	}
	for i := range r.Fields().Len() {
		if read := r.Fields().Get(i); required(read) && !required(w.Fields().ByNumber(read.Number())) {
			oneSided(read, c.reader)
		}
	}
	for i := range r.Oneofs().Len() {
		c.joined(r.Oneofs().Get(i), w)
	}
	for i := range w.Oneofs().Len() {
		c.removed(r, w.Oneofs().Get(i))
	}
}

// kindGroup maps the kinds that can replace each other to one of them.
func kindGroup(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}

func typeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map<" + typeName(f.MapKey()) + ", " + typeName(f.MapValue()) + ">"
	case f.Kind() == protoreflect.GroupKind:
		return "group " + string(f.Message().FullName())
	case f.Message() != nil:
		return string(f.Message().FullName())
	}
	return f.Kind().String()
}

func (c *protobufCheck) field(r, w protoreflect.FieldDescriptor) {
	const remedy = "keep this field as it was, and add a field with a new number"
	sameGroup := kindGroup(r.Kind()) == kindGroup(w.Kind())
	switch {
	case !sameGroup, r.Message() != nil && r.Message().FullName() != w.Message().FullName() && !r.IsMap() && !w.IsMap():
		c.fail(fieldLabel(w), remedy, "the type is %s in the %s schema and %s in the %s schema", typeName(w), c.writer, typeName(r), c.reader)
	case r.Message() != nil:
		c.enqueue(r.Message(), w.Message()) // It may come from a reference that has changed.
	case numeric(r.Kind()) && r.IsList() != w.IsList():
		c.fail(fieldLabel(w), remedy, "the numeric field is repeated in only one of the schemas")
	}
}

// joined reports fields that the writer can set together, of which the reader's oneof would keep only one.
func (c *protobufCheck) joined(oneof protoreflect.OneofDescriptor, w protoreflect.MessageDescriptor) {
	var first protoreflect.FieldDescriptor
	for i := range oneof.Fields().Len() {
		switch f := w.Fields().ByNumber(oneof.Fields().Get(i).Number()); {
		case f == nil:
		case first == nil:
			first = f
		case f.ContainingOneof() == nil || f.ContainingOneof() != first.ContainingOneof():
			c.fail(fieldLabel(f), c.either("leave existing fields where they are, and give the oneof new fields", "keep the fields in their oneof"),
				"the %s schema can set it together with %s, but the %s schema has both in oneof %s", c.writer, first.Name(), c.reader, oneof.Name())
		}
	}
}

// removed reports the members that a oneof has lost. A renamed oneof is recognized by a member.
func (c *protobufCheck) removed(r protoreflect.MessageDescriptor, oneof protoreflect.OneofDescriptor) {
	if oneof.IsSynthetic() {
		return
	}
	members, counterpart := oneof.Fields(), r.Oneofs().ByName(oneof.Name())
	for i := 0; i < members.Len() && counterpart == nil; i++ {
		if f := r.Fields().ByNumber(members.Get(i).Number()); f != nil {
			counterpart = f.ContainingOneof()
		}
	}
	for i := 0; i < members.Len() && counterpart != nil; i++ {
		if f := r.Fields().ByNumber(members.Get(i).Number()); f == nil || f.ContainingOneof() != counterpart {
			c.fail(fieldLabel(members.Get(i)), c.either("keep it in the oneof, and mark it deprecated", "add it outside the oneof, or use BACKWARD compatibility"),
				"the field is in oneof %s in the %s schema but not in the %s schema", oneof.Name(), c.writer, c.reader)
		}
	}
}
