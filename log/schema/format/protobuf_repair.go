package format

import (
	"slices"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// stripProtobuf removes what does not affect the bytes of a record, and what other registries check less strictly than
// the compiler: custom and unknown options, missing imports, reservations, services and aliases without allow_alias.
func stripProtobuf(file *descriptorpb.FileDescriptorProto, exists func(path string) bool) {
	var imports []string
	var public []int32
	for i, path := range file.Dependency {
		if exists(path) && !slices.Contains(imports, path) {
			if slices.Contains(file.PublicDependency, int32(i)) {
				public = append(public, int32(len(imports)))
			}
			imports = append(imports, path)
		}
	}
	file.Dependency, file.PublicDependency, file.WeakDependency, file.Service = imports, public, nil, nil
	if o := file.Options; o != nil {
		o.UninterpretedOption = wireOptions(o.UninterpretedOption)
	}
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, d proto.Message) error { // The function never fails.
		switch d := d.(type) {
		case *descriptorpb.DescriptorProto:
			if d.ReservedName, d.ReservedRange = nil, nil; d.Options != nil {
				d.Options.UninterpretedOption = wireOptions(d.Options.UninterpretedOption)
			}
		case *descriptorpb.FieldDescriptorProto:
			if d.Options != nil {
				d.Options.UninterpretedOption = wireOptions(d.Options.UninterpretedOption)
			}
		case *descriptorpb.OneofDescriptorProto:
			d.Options = nil
		case *descriptorpb.EnumDescriptorProto:
			numbers := map[int32]bool{}
			for _, v := range d.Value {
				v.Options, numbers[v.GetNumber()] = nil, true
			}
			d.ReservedName, d.ReservedRange = nil, nil
			d.Options = &descriptorpb.EnumOptions{AllowAlias: new(len(numbers) < len(d.Value))}
		}
		return nil
	})
}

func wireOptions(options []*descriptorpb.UninterpretedOption) []*descriptorpb.UninterpretedOption {
	return slices.DeleteFunc(options, func(o *descriptorpb.UninterpretedOption) bool {
		return len(o.Name) == 0 || o.Name[0].GetIsExtension() || !slices.Contains([]string{"default", "features", "json_name"}, o.Name[0].GetNamePart())
	})
}
