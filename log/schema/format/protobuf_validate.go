package format

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// validateProtobuf takes time linear in the payload. It accepts unknown fields, as parsers do, and treats the content
// of an Any as bytes. Unlike parsers, it rejects a known field with the wrong wire type.
func validateProtobuf(m protoreflect.MessageDescriptor, payload []byte) error {
	_, err := validateMessage(m, payload, 0, 0)
	return err.orNil()
}

// validateMessage checks a message that ends with b, or a group that ends with the end tag of its field number. It
// returns the bytes after the group. m is nil for an unknown group.
func validateMessage(m protoreflect.MessageDescriptor, b []byte, group protowire.Number, depth int) ([]byte, *FieldError) {
	if depth >= MaxDepth {
		return nil, tooDeep()
	}
	var small [8]uint64
	seen := small[:] // a bit for each field
	required := m != nil && m.RequiredNumbers().Len() > 0
	if required && m.Fields().Len() > 64*len(seen) {
		seen = make([]uint64, m.Fields().Len()/64+1)
	}
	for len(b) > 0 || group != 0 {
		number, wire, n := protowire.ConsumeTag(b)
		if n < 0 || number > protowire.MaxValidNumber {
			return nil, truncated("field tag")
		}
		if b = b[n:]; wire == protowire.EndGroupType && number == group {
			break
		}
		var field protoreflect.FieldDescriptor
		if m != nil {
			field = m.Fields().ByNumber(number)
		}
		var err *FieldError
		if field == nil {
			if b, err = skipUnknown(number, wire, b, depth); err != nil {
				return nil, err
			}
			continue
		}
		if b, err = validateField(field, wire, b, depth); err != nil {
			return nil, err.in(string(field.Name()))
		}
		if required {
			seen[field.Index()/64] |= 1 << (field.Index() % 64)
		}
	}
	for i := 0; required && i < m.RequiredNumbers().Len(); i++ {
		if field := m.Fields().ByNumber(m.RequiredNumbers().Get(i)); seen[field.Index()/64]&(1<<(field.Index()%64)) == 0 {
			return nil, fieldErrorf("the required field is missing").in(string(field.Name()))
		}
	}
	return b, nil
}

func skipUnknown(number protowire.Number, wire protowire.Type, b []byte, depth int) ([]byte, *FieldError) {
	if wire == protowire.StartGroupType {
		return validateMessage(nil, b, number, depth+1)
	}
	n := protowire.ConsumeFieldValue(number, wire, b)
	if n < 0 {
		return nil, fieldErrorf("the payload ends early or has a malformed field with the unknown number %d", number)
	}
	return b[n:], nil
}

// WireType returns the encoding of a value that is not packed.
func WireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}

func numeric(kind protoreflect.Kind) bool {
	return WireType(kind) != protowire.BytesType && kind != protoreflect.GroupKind
}

func validateField(field protoreflect.FieldDescriptor, wire protowire.Type, b []byte, depth int) ([]byte, *FieldError) {
	kind := field.Kind()
	packed := wire == protowire.BytesType && numeric(kind) && field.IsList()
	switch {
	case wire != WireType(kind) && !packed:
		return nil, fieldErrorf("the payload has wire type %d, but %s needs wire type %d", wire, kind, WireType(kind))
	case wire == protowire.StartGroupType:
		return validateMessage(field.Message(), b, field.Number(), depth+1)
	case wire != protowire.BytesType:
		n := protowire.ConsumeFieldValue(field.Number(), wire, b)
		if n < 0 {
			return nil, truncated(kind.String())
		}
		return b[n:], nil
	}
	content, n := protowire.ConsumeBytes(b)
	if n < 0 {
		return nil, truncated(kind.String())
	}
	var err *FieldError
	switch {
	case kind == protoreflect.MessageKind:
		_, err = validateMessage(field.Message(), content, 0, depth+1)
	case kind == protoreflect.StringKind && !utf8.Valid(content) && requiresUTF8(field):
		err = fieldErrorf("the string is not valid UTF-8")
	case packed:
		for len(content) > 0 && err == nil {
			content, err = validateField(field, WireType(kind), content, depth)
		}
	}
	return b[n:], err
}

func requiresUTF8(field protoreflect.FieldDescriptor) bool {
	// The runtime's descriptors resolve the utf8_validation feature of editions, but only through this method.
	if f, ok := field.(interface{ EnforceUTF8() bool }); ok {
		return f.EnforceUTF8()
	}
	return field.Syntax() != protoreflect.Proto2
}
