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
			field.JsonName = new(camelCase(field.GetName()))
		}
		return nil
	})
}

// camelCase removes each underscore, and capitalizes the letter after it.
func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[i+1] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// renameMapEntries gives each map entry the name that the compiler requires, if it differs only in case, as Java's
// tagsEntry does. No record holds that name. It updates the names of the declared entries, which may be nil.
func renameMapEntries(file *descriptorpb.FileDescriptorProto, declared map[protoreflect.FullName]bool) (renamed bool) {
	_ = walk.DescriptorProtos(file, func(parent protoreflect.FullName, d proto.Message) error { // The function never fails.
		m, _ := d.(*descriptorpb.DescriptorProto)
		nested := map[string]*descriptorpb.DescriptorProto{}
		for _, n := range m.GetNestedType() {
			nested[n.GetName()] = n
		}
		for _, f := range m.GetField() {
			typ, want := f.GetTypeName(), camelCase("_"+f.GetName())+"Entry"
			name := typ[strings.LastIndexByte(typ, '.')+1:]
			entry, full := nested[name], parent.Append(protoreflect.Name(name))
			if !entry.GetOptions().GetMapEntry() || nested[want] != nil || !strings.EqualFold(name, want) ||
				!strings.HasSuffix("."+string(full), "."+strings.TrimPrefix(typ, ".")) {
				continue
			}
			entry.Name, f.TypeName, nested[want], renamed = &want, new(strings.TrimSuffix(typ, name)+want), entry, true
			if declared[full] {
				declared[parent.Append(protoreflect.Name(want))] = true
			}
		}
		return nil
	})
	return renamed
}

// RenamesEntries reports whether a Protobuf text could be parsed only after renaming a map entry, which release 0.4 does not do.
func (s *Schema) RenamesEntries() bool { return s.protobuf != nil && s.protobuf.renamed }
