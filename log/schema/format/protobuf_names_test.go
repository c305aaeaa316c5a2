package format

import (
	"encoding/base64"
	"testing"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

func TestDescriptorWithoutJSONNames(t *testing.T) {
	text, err := Parse(Protobuf, `syntax = "proto3"; message M { int32 order_id = 1; map<string, string> _a__b = 2; optional M next = 3; }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	file := protodesc.ToFileDescriptorProto(text.File())
	walk.DescriptorProtos(file, func(_ protoreflect.FullName, d proto.Message) error {
		if field, ok := d.(*descriptorpb.FieldDescriptorProto); ok {
			field.JsonName = nil
		}
		return nil
	})
	b, _ := proto.Marshal(file)
	descriptor, err := Parse(Protobuf, base64.StdEncoding.EncodeToString(b), nil)
	if err != nil {
		t.Fatal(err)
	}
	if descriptor.Identity() != text.Identity() || descriptor.Normalized() != text.Normalized() {
		t.Errorf("got\n%s\nwant\n%s", descriptor.Normalized(), text.Normalized())
	}
}
