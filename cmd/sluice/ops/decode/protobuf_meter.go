package decode

import (
	"errors"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluicelog/sluice/log/schema/format"
)

// The estimated sizes of the parts of a dynamic message.
const (
	messageBytes = 192
	fieldBytes   = 48
	elementBytes = 16
)

var errSplitAny = errors.New("the value repeats a message field and has an Any without a value, so its size is unknown")

// protobufMeter measures the depth and decoded size of a payload on its wire bytes. It follows Any fields, which
// protojson decodes with limits of its own. It also finds unknown fields, which protojson would omit.
type protobufMeter struct {
	types       linker.Resolver
	size, limit int
	// A decoder merges the occurrences of a message field, so a later type URL can apply to an earlier Any's value.
	merges, bareTypeURL bool
	unknown             bool
}

func (c protobufCodec) measure(payload []byte, limit int) (int, error) {
	descriptor, payload, err := c.message(payload)
	if err != nil {
		return 0, err
	}
	m := protobufMeter{types: linker.ResolverFromFile(c.file), size: len(payload), limit: limit}
	if err = m.message(descriptor, payload, 1); err == nil && m.merges && m.bareTypeURL {
		err = errSplitAny
	}
	return m.size, err
}

func (m *protobufMeter) add(n int) error {
	if m.size += n; m.size > m.limit {
		return errTooLarge
	}
	return nil
}

func (m *protobufMeter) message(d protoreflect.MessageDescriptor, b []byte, depth int) error {
	if err := m.add(messageBytes); err != nil || depth > maxDepth {
		return errTooLarge
	}
	var singular []protowire.Number
	var anyFields [3][]byte // by field number: the type URL and the value
	isAny := d.FullName() == "google.protobuf.Any"
	for len(b) > 0 {
		number, wire, n := protowire.ConsumeField(b)
		if n < 0 {
			return fmt.Errorf("invalid wire format: %w", protowire.ParseError(n))
		}
		_, _, tag := protowire.ConsumeTag(b)
		value := b[tag:n]
		b = b[n:]
		field := m.field(d, number)
		if field == nil && showsUnknown(d, number) {
			m.unknown, m.size = true, m.size+n
			continue
		}
		if field == nil || wire != format.WireType(field.Kind()) && (wire != protowire.BytesType || !field.IsList() || field.Message() != nil) {
			return fmt.Errorf("the value has fields that %s does not define", d.FullName())
		}
		switch wire {
		case protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			value, _ = protowire.ConsumeGroup(number, value)
			m.size += len(value) // Finding the end of a group reads all of it.
		}
		if field.Message() != nil && field.Cardinality() != protoreflect.Repeated {
			if slices.Contains(singular, number) {
				m.merges = true
			} else {
				singular = append(singular, number)
			}
		}
		if isAny && int(number) < len(anyFields) {
			anyFields[number] = value
		}
		if err := m.value(field, value, depth); err != nil {
			return err
		}
	}
	return m.inside(anyFields[1], anyFields[2], depth)
}

// showsUnknown reports whether Schema.PrintUnknown has a place for an unknown field.
func showsUnknown(d protoreflect.MessageDescriptor, number protowire.Number) bool {
	return !d.IsMapEntry() && d.ParentFile().Package() != "google.protobuf" && number != protowire.LastReservedNumber
}

func (m *protobufMeter) field(d protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if field := d.Fields().ByNumber(number); field != nil {
		return field
	}
	if extension, err := m.types.FindExtensionByNumber(d.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

// inside measures the message in an Any.
func (m *protobufMeter) inside(typeURL, value []byte, depth int) error {
	if typeURL == nil {
		return nil
	}
	m.bareTypeURL = m.bareTypeURL || value == nil
	inner, err := m.types.FindMessageByURL(string(typeURL))
	if err != nil {
		m.unknown = true
		return m.add(messageBytes + 2*len(value))
	}
	m.size += len(value) // Each level has its own copy.
	return m.message(inner.Descriptor(), value, depth+1)
}

// value measures one occurrence of a field, which may hold many packed numbers.
func (m *protobufMeter) value(field protoreflect.FieldDescriptor, b []byte, depth int) error {
	if err := m.add(fieldBytes + len(field.Name())); err != nil {
		return err
	}
	if field.Message() != nil {
		return m.message(field.Message(), b, depth+1)
	}
	switch format.WireType(field.Kind()) {
	case protowire.Fixed32Type:
		return m.add(len(b) / 4 * elementBytes)
	case protowire.Fixed64Type:
		return m.add(len(b) / 8 * elementBytes)
	case protowire.VarintType:
		for v, n := protowire.ConsumeVarint(b); n > 0; v, n = protowire.ConsumeVarint(b) {
			if b = b[n:]; field.Enum() != nil {
				if symbol := field.Enum().Values().ByNumber(protoreflect.EnumNumber(v)); symbol != nil {
					m.size += len(symbol.Name())
				}
			}
			if err := m.add(elementBytes); err != nil {
				return err
			}
		}
	}
	return nil
}
