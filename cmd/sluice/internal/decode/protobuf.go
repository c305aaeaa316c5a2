package decode

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicelog/sluice/cmd/sluice/internal/registry/format"
)

type protobufCodec struct{ file linker.File }

func compileProtobuf(ctx context.Context, name string, read func(name string) (string, error)) (codec, error) {
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: func(name string) (io.ReadCloser, error) {
			text, err := read(name)
			return io.NopCloser(strings.NewReader(text)), err
		},
	})}
	files, err := compiler.Compile(ctx, name)
	if err != nil {
		return nil, err
	}
	return protobufCodec{files[0]}, nil
}

func (protobufCodec) format() Format { return Protobuf }

func (c protobufCodec) toJSON(payload []byte) ([]byte, error) {
	indexes, payload, err := format.ParseIndexes(payload)
	if err != nil {
		return nil, err
	}
	descriptor, err := format.MessageAt(c.file, indexes)
	if err != nil {
		return nil, err
	}
	message, types := dynamicpb.NewMessage(descriptor), linker.ResolverFromFile(c.file)
	if err := (proto.UnmarshalOptions{Resolver: types, RecursionLimit: maxDepth}).Unmarshal(payload, message); err != nil {
		return nil, err
	}
	budget := protobufBudget(maxDecodedBytes)
	if err := budget.message(message); err != nil {
		return nil, err
	}
	limited := &anyResolver{types, maxDecodedBytes / (len(payload) + 1)}
	text, err := protojson.MarshalOptions{Resolver: limited, UseProtoNames: true}.Marshal(message)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its white space between builds.
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

// protobufBudget is the remaining space for the names that JSON adds to a payload.
type protobufBudget int

// message also rejects unknown fields, which JSON would omit.
func (b *protobufBudget) message(m protoreflect.Message) (err error) {
	if len(m.GetUnknown()) > 0 {
		return fmt.Errorf("the value has fields that %s does not define", m.Descriptor().FullName())
	}
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		*b -= protobufBudget(len(field.Name()))
		switch {
		case field.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				err = b.value(field.MapValue(), v)
				return err == nil
			})
		case field.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				err = b.value(field, v.List().Get(i))
			}
		default:
			err = b.value(field, v)
		}
		return err == nil
	})
	return err
}

func (b *protobufBudget) value(field protoreflect.FieldDescriptor, v protoreflect.Value) error {
	switch {
	case *b < 0:
		return errTooLarge
	case field.Message() != nil:
		return b.message(v.Message())
	case field.Enum() != nil:
		if symbol := field.Enum().Values().ByNumber(v.Enum()); symbol != nil {
			*b -= protobufBudget(len(symbol.Name()))
		}
	}
	return nil
}

// anyResolver limits the Any messages of a value. protojson copies the payload of each, however deeply they nest.
type anyResolver struct {
	linker.Resolver
	left int
}

// FindMessageByURL is called once for each Any.
func (r *anyResolver) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if r.left--; r.left < 0 {
		return nil, errTooLarge
	}
	return r.Resolver.FindMessageByURL(url)
}
