package format

import (
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// addJSONNames gives each field the JSON name that source text implies. The descriptors in generated Python and Java
// code omit it, and the compiler takes two missing names for a conflict.
func addJSONNames(file *descriptorpb.FileDescriptorProto) error {
	return walk.DescriptorProtos(file, func(_ protoreflect.FullName, d proto.Message) error {
		if field, ok := d.(*descriptorpb.FieldDescriptorProto); ok && field.JsonName == nil {
			words := strings.Split(field.GetName(), "_")
			for i, word := range words[1:] {
				if word != "" {
					words[i+1] = strings.ToUpper(word[:1]) + word[1:]
				}
			}
			field.JsonName = new(strings.Join(words, ""))
		}
		return nil
	})
}
