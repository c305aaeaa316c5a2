package field

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

// protoPlan follows one path through messages of one type. It reads each message on the path to its end, because a
// later occurrence of a field replaces a scalar, merges into a message and clears the rest of its oneof.
type protoPlan struct {
	hops []protoHop
	// constant is the result if there are no hops.
	constant selector.FieldValue
	// whole means that the path ends at a list or a map of the last hop's message.
	whole bool
	known wellKnown
	inner [3]wireValue // fields 1 to 3 of a well-known message
	// former is set if the path goes through the members of a Struct.
	former *selector.FieldValue
	printer
}

// protoHop is one field on the path, and what the current record has shown of it.
type protoHop struct {
	field  protoreflect.FieldDescriptor
	number protowire.Number
	wire   protowire.Type
	oneof  bool
	index  int    // of a list's element; otherwise -1
	key    []byte // of a map's entry; otherwise nil
	// always means that the field has its default if it does not occur.
	always bool

	seen    int // elements
	present bool
	last    wireValue
}

// wireValue is the value of one field: a number, or bytes.
type wireValue struct {
	n uint64
	b []byte
}

// wellKnown is a message type that stands for one value.
type wellKnown int8

const (
	notWellKnown wellKnown = iota
	protoTimestamp
	protoDecimal
	protoWrapper
	protoDuration
	protoValue // of a Struct
)

func newProtoPlan(message protoreflect.MessageDescriptor, path *selector.FieldPath) *protoPlan {
	p := &protoPlan{constant: composite}
	for steps := path.Steps; len(steps) > 0; {
		field := protoField(message, steps[0])
		if inner := implied(message, steps[0]); field == nil && inner != nil {
			field, steps, p.former = inner, append([]selector.Step{{}}, steps...), &missing
		} else if field == nil {
			return &protoPlan{}
		}
		hop := newProtoHop(field)
		if steps = steps[1:]; field.IsList() || field.IsMap() {
			if p.whole = len(steps) == 0; p.whole {
				return p
			}
			if field.IsMap() != (steps[0].Name != nil) {
				return &protoPlan{}
			}
			if field.IsMap() {
				hop.key, field = steps[0].Name, field.MapValue()
				p.hops = append(p.hops, hop)
				hop = newProtoHop(field)
				hop.always = true
			} else {
				hop.index, hop.always = steps[0].Index, false
			}
			steps = steps[1:]
		}
		p.hops, message = append(p.hops, hop), field.Message()
	}
	p.known = wellKnownOf(message)
	return p
}

func protoField(message protoreflect.MessageDescriptor, step selector.Step) protoreflect.FieldDescriptor {
	if message == nil || step.Name == nil {
		return nil
	}
	if field := message.Fields().ByName(protoreflect.Name(step.Name)); field != nil {
		return field
	}
	return message.Fields().ByJSONName(string(step.Name))
}

// implied returns the field that JSON leaves out when it prints a Struct or a list in one, or nil.
func implied(message protoreflect.MessageDescriptor, step selector.Step) protoreflect.FieldDescriptor {
	switch {
	case message == nil:
	case message.FullName() == "google.protobuf.Struct", message.FullName() == "google.protobuf.ListValue":
		return message.Fields().ByNumber(1)
	case message.FullName() == "google.protobuf.Value" && step.Name != nil:
		return message.Fields().ByName("struct_value")
	case message.FullName() == "google.protobuf.Value":
		return message.Fields().ByName("list_value")
	}
	return nil
}

func newProtoHop(field protoreflect.FieldDescriptor) protoHop {
	oneof := field.ContainingOneof()
	return protoHop{
		field: field, number: field.Number(), wire: format.WireType(field.Kind()), index: -1,
		oneof: oneof != nil && oneof.Fields().Len() > 1, always: !field.HasPresence(),
	}
}

func wellKnownOf(message protoreflect.MessageDescriptor) wellKnown {
	if message == nil {
		return notWellKnown
	}
	switch name := message.FullName(); {
	case name == "google.protobuf.Timestamp":
		return protoTimestamp
	case name == "google.protobuf.Duration":
		return protoDuration
	case name == "google.protobuf.Value":
		return protoValue
	case name == "confluent.type.Decimal":
		return protoDecimal
	case name.Parent() == "google.protobuf" && strings.HasSuffix(string(name), "Value") && message.Fields().Len() == 1:
		if only := message.Fields().Get(0); only.Number() == 1 && only.Message() == nil && !only.IsList() {
			return protoWrapper
		}
	}
	return notWellKnown
}

// consumeValue returns the value at the start of b and its size, which is negative if it is malformed.
func consumeValue(number protowire.Number, wire protowire.Type, b []byte) (v wireValue, size int) {
	switch wire {
	case protowire.VarintType:
		v.n, size = protowire.ConsumeVarint(b)
	case protowire.Fixed32Type:
		var n uint32
		n, size = protowire.ConsumeFixed32(b)
		v.n = uint64(n)
	case protowire.Fixed64Type:
		v.n, size = protowire.ConsumeFixed64(b)
	case protowire.BytesType:
		v.b, size = protowire.ConsumeBytes(b)
	case protowire.StartGroupType:
		v.b, size = protowire.ConsumeGroup(number, b)
	default:
		size = -1
	}
	return v, size
}

// eachField visits the fields of a message. It returns false if the message is malformed or visit returns false.
func eachField(b []byte, visit func(protowire.Number, protowire.Type, wireValue) bool) bool {
	for len(b) > 0 {
		number, wire, tagSize := protowire.ConsumeTag(b)
		if tagSize < 0 {
			return false
		}
		v, size := consumeValue(number, wire, b[tagSize:])
		if size < 0 || !visit(number, wire, v) {
			return false
		}
		b = b[tagSize+size:]
	}
	return true
}

func (p *protoPlan) read(b []byte) selector.FieldValue {
	v := p.find(b)
	v.Former = cmp.Or(p.former, v.Former)
	return v
}

func (p *protoPlan) find(b []byte) selector.FieldValue {
	if len(p.hops) == 0 {
		return p.constant
	}
	defer p.reset(0)
	if !p.message(b, 0) {
		return malformed
	}
	for i := range p.hops {
		if hop := &p.hops[i]; !hop.present && (!hop.always || hop.key != nil) {
			return missing
		}
	}
	return p.result()
}

// result converts what the record has shown of the last hop.
func (p *protoPlan) result() selector.FieldValue {
	last, nanos := &p.hops[len(p.hops)-1], int64(int32(p.inner[1].n))
	switch {
	case p.known == protoTimestamp:
		millis := floorDiv(nanos, 1e6)
		return p.time(int64(p.inner[0].n)*1000+millis, nanos-millis*1e6)
	case p.known == protoDuration:
		return p.seconds(int64(p.inner[0].n), nanos)
	case p.known == protoValue:
		v := missing
		if kind := last.field.Message().Fields().ByNumber(protowire.Number(p.inner[1].n)); kind != nil && kind.Enum() == nil {
			v = p.value(kind, p.inner[0])
		}
		v.Former = &composite
		return v
	case p.known == protoDecimal:
		return p.decimal(p.inner[0].b, int(int32(p.inner[2].n)))
	case p.known == protoWrapper:
		return p.value(last.field.Message().Fields().Get(0), p.inner[0])
	case p.whole:
		return composite
	}
	return p.value(last.field, last.last)
}

// reset forgets what the record has shown of the hops from i on.
func (p *protoPlan) reset(i int) {
	for ; i < len(p.hops); i++ {
		hop := &p.hops[i]
		entered := hop.present
		if hop.seen, hop.present, hop.last = 0, false, (wireValue{}); !entered {
			return // nothing below it was read
		}
	}
	clear(p.inner[:])
}

// message reads one occurrence of the message that holds hop i.
func (p *protoPlan) message(b []byte, i int) bool {
	hop := &p.hops[i]
	return eachField(b, func(number protowire.Number, wire protowire.Type, v wireValue) bool {
		switch {
		case number == hop.number && wire == hop.wire:
			return p.occurrence(v, i)
		case number == hop.number && wire == protowire.BytesType && hop.index >= 0 && hop.wire != protowire.StartGroupType:
			return p.packed(v.b, i)
		case hop.oneof && hop.present:
			if other := hop.field.ContainingOneof().Fields().ByNumber(number); other != nil && format.WireType(other.Kind()) == wire {
				p.reset(i)
			}
		}
		return true
	})
}

func (p *protoPlan) packed(b []byte, i int) bool {
	for len(b) > 0 {
		v, size := consumeValue(0, p.hops[i].wire, b)
		if size < 0 || !p.occurrence(v, i) {
			return false
		}
		b = b[size:]
	}
	return true
}

func (p *protoPlan) occurrence(v wireValue, i int) bool {
	hop := &p.hops[i]
	if hop.seen++; hop.index >= 0 && hop.seen != hop.index+1 {
		return true
	}
	if hop.key != nil {
		if wanted, ok := p.hasKey(v.b, hop); !wanted {
			return ok
		}
		p.reset(i)
	}
	if hop.present, hop.last = true, v; i+1 < len(p.hops) {
		return p.message(v.b, i+1)
	}
	if p.known == notWellKnown {
		return true
	}
	fields := hop.field.Message().Fields()
	return eachField(v.b, func(number protowire.Number, wire protowire.Type, v wireValue) bool {
		switch field := fields.ByNumber(number); {
		case field == nil || format.WireType(field.Kind()) != wire:
		case p.known == protoValue: // a oneof: its value and its number
			p.inner[0], p.inner[1].n = v, uint64(number)
		case int(number) <= len(p.inner):
			p.inner[number-1] = v
		}
		return true
	})
}

// hasKey reports whether an entry of a map has the hop's key, and whether it is well formed.
func (p *protoPlan) hasKey(entry []byte, hop *protoHop) (wanted, ok bool) {
	var key wireValue
	field := hop.field.MapKey()
	ok = eachField(entry, func(number protowire.Number, wire protowire.Type, v wireValue) bool {
		if number == 1 && wire == format.WireType(field.Kind()) {
			key = v
		}
		return true
	})
	return ok && bytes.Equal(p.value(field, key).Text, hop.key), ok
}

func (p *protoPlan) value(field protoreflect.FieldDescriptor, v wireValue) selector.FieldValue {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return composite
	case protoreflect.StringKind:
		return scalar(v.b)
	case protoreflect.BytesKind:
		return selector.FieldValue{Kind: selector.Scalar, Type: selector.Bytes, Text: v.b}
	case protoreflect.BoolKind:
		return p.boolean(v.n != 0)
	case protoreflect.EnumKind:
		if symbol := field.Enum().Values().ByNumber(protoreflect.EnumNumber(v.n)); symbol != nil {
			return p.keep(append(p.buf[:0], symbol.Name()...))
		}
		return p.signed(int64(int32(v.n)))
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return p.signed(int64(int32(v.n)))
	case protoreflect.Sint32Kind:
		return p.signed(protowire.DecodeZigZag(v.n & math.MaxUint32))
	case protoreflect.Sint64Kind:
		return p.signed(protowire.DecodeZigZag(v.n))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return p.unsigned(v.n & math.MaxUint32)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return p.unsigned(v.n)
	case protoreflect.FloatKind:
		return p.float(float64(math.Float32frombits(uint32(v.n))), 32)
	case protoreflect.DoubleKind:
		return p.float(math.Float64frombits(v.n), 64)
	}
	return p.signed(int64(v.n))
}
