package format

import (
	"errors"
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Protobuf's JSON has no notation for unknown fields, or for an Any of an unknown type. Their bytes are shown in base64,
// as a field with this name and a number that no schema may use.
const (
	unknownName   = "_unknown_fields"
	unknownNumber = protowire.LastReservedNumber
	// unknownMessage has no other field. It is the type of every Any that the schema cannot resolve.
	unknownMessage = "_UnknownMessage"
)

// openTypes are the types of a schema with the field unknownName added, except in package google.protobuf.
type openTypes struct{ *dynamicpb.Types }

// lazyOpenTypes builds the open types of a schema when a record first needs them.
type lazyOpenTypes struct {
	once  sync.Once
	types openTypes
	err   error
}

func (p *protobufSchema) newOpenMessage(name protoreflect.FullName) (openTypes, proto.Message, error) {
	p.open.once.Do(func() { p.open.types, p.open.err = newOpenTypes(p.files) })
	if p.open.err != nil {
		return openTypes{}, nil, p.open.err
	}
	t, err := p.open.types.FindMessageByName(name)
	if err != nil {
		return openTypes{}, nil, err
	}
	return p.open.types, t.New().Interface(), nil
}

func newOpenTypes(files *protoregistry.Files) (openTypes, error) {
	all := []*descriptorpb.FileDescriptorProto{
		{Name: new(unknownMessage), MessageType: []*descriptorpb.DescriptorProto{{Name: new(unknownMessage)}}},
	}
	for file := range files.RangeFiles {
		all = append(all, protodesc.ToFileDescriptorProto(file))
	}
	for _, file := range all {
		if file.GetPackage() != "google.protobuf" {
			addUnknownField(file.GetMessageType())
		}
	}
	files, err := protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: all})
	return openTypes{dynamicpb.NewTypes(files)}, err
}

func addUnknownField(messages []*descriptorpb.DescriptorProto) {
	const number = int32(unknownNumber)
	for _, m := range messages {
		if addUnknownField(m.NestedType); m.GetOptions().GetMapEntry() {
			continue
		}
		m.ReservedRange, m.Field = nil, append(m.Field, &descriptorpb.FieldDescriptorProto{
			Name: new(unknownName), JsonName: new(unknownName), Number: new(number),
			Type: descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum(), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
		})
		for _, r := range m.ExtensionRange {
			if r.GetStart() <= number && number < r.GetEnd() {
				m.ExtensionRange = append(m.ExtensionRange, &descriptorpb.DescriptorProto_ExtensionRange{Start: new(number + 1), End: r.End})
				r.End = new(number)
			}
		}
		m.ExtensionRange = slices.DeleteFunc(m.ExtensionRange, func(r *descriptorpb.DescriptorProto_ExtensionRange) bool {
			return r.GetStart() == r.GetEnd()
		})
	}
}

// FindMessageByURL resolves every URL.
func (t openTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if m, err := t.Types.FindMessageByURL(url); !errors.Is(err, protoregistry.NotFound) {
		return m, err
	}
	return t.FindMessageByName(unknownMessage)
}

// each visits the messages that have the field unknownName, also those inside an Any.
func (t openTypes) each(root proto.Message, visit func(protoreflect.Message, protoreflect.FieldDescriptor)) error {
	return protorange.Options{Resolver: t}.Range(root.ProtoReflect(), nil, func(path protopath.Values) error {
		if m, ok := path.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if field := m.Descriptor().Fields().ByNumber(unknownNumber); field != nil {
				visit(m, field)
			}
		}
		return nil
	})
}

// PrintUnknown converts a Protobuf message that has unknown fields to the JSON that Encode reads. The caller must have
// bounded its size and depth.
func (s *Schema) PrintUnknown(name protoreflect.FullName, payload []byte) ([]byte, error) {
	types, message, err := s.protobuf.newOpenMessage(name)
	if err == nil {
		err = proto.UnmarshalOptions{Resolver: types}.Unmarshal(payload, message)
	}
	if err == nil {
		err = types.each(message, func(m protoreflect.Message, field protoreflect.FieldDescriptor) {
			if unknown := m.GetUnknown(); len(unknown) > 0 {
				m.Set(field, protoreflect.ValueOfBytes(unknown))
				m.SetUnknown(nil)
			}
		})
	}
	if err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{Resolver: types, UseProtoNames: true}.Marshal(message)
}

// parseUnknown is the inverse of PrintUnknown.
func (p *protobufSchema) parseUnknown(name protoreflect.FullName, text []byte) (proto.Message, error) {
	types, message, err := p.newOpenMessage(name)
	if err == nil {
		err = protojson.UnmarshalOptions{Resolver: types, AllowPartial: true}.Unmarshal(text, message)
	}
	if err != nil {
		return nil, err
	}
	return message, types.each(message, func(m protoreflect.Message, field protoreflect.FieldDescriptor) {
		m.SetUnknown(m.Get(field).Bytes())
		m.Clear(field)
	})
}
