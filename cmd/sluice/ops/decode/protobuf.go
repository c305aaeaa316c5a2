package decode

import (
	"bytes"
	"encoding/json"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicelog/sluice/log/schema/format"
)

type protobufCodec struct {
	schema *format.Schema
	file   linker.File
}

func newProtobufCodec(s *format.Schema) (codec, error) {
	file, err := linker.NewFileRecursive(s.File())
	return protobufCodec{s, file}, err
}

func (protobufCodec) format() Format { return Protobuf }

// message returns the type that a payload names, and the encoded message.
func (c protobufCodec) message(payload []byte) (protoreflect.MessageDescriptor, []byte, error) {
	indexes, payload, err := format.ParseIndexes(payload)
	if err != nil {
		return nil, nil, err
	}
	descriptor, err := c.schema.Message(indexes)
	return descriptor, payload, err
}

func (c protobufCodec) toJSON(payload []byte) ([]byte, error) {
	descriptor, payload, err := c.message(payload)
	if err != nil {
		return nil, err
	}
	text, err := c.print(descriptor, payload)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its white space between builds.
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

func (c protobufCodec) print(descriptor protoreflect.MessageDescriptor, payload []byte) ([]byte, error) {
	message, types := dynamicpb.NewMessage(descriptor), linker.ResolverFromFile(c.file)
	if m := (protobufMeter{types: types, limit: maxDecodedBytes}); m.message(descriptor, payload, 1) == nil && m.unknown {
		return c.schema.PrintUnknown(descriptor.FullName(), payload)
	}
	if err := (proto.UnmarshalOptions{Resolver: types, RecursionLimit: maxDepth}).Unmarshal(payload, message); err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{Resolver: types, UseProtoNames: true}.Marshal(message)
}
