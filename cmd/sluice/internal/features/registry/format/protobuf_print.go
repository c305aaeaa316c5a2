package format

import (
	"cmp"
	"slices"
	"strings"

	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The field numbers in descriptor.proto that form the paths of source locations.
const (
	pathImport        = 3
	pathMessage       = 4
	pathEnum          = 5
	pathField         = 2
	pathNestedMessage = 3
	pathNestedEnum    = 4
	pathEnumValue     = 2
)

func (p *protobufSchema) print(normalize bool) (text string, err error) {
	defer recoverTo(&err)
	descriptor := protodesc.ToFileDescriptorProto(p.file)
	layout := protobufLayout{normalize: normalize}
	layout.file(p.file)
	descriptor.SourceCodeInfo = &descriptorpb.SourceCodeInfo{Location: layout.locations}
	file, err := protodesc.NewFile(descriptor, p.files)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: normalize}
	err = printer.PrintProtoFile(file, &out)
	return out.String(), err
}

// protobufLayout orders the elements of a file for the printer by giving them source locations. The order depends only
// on the descriptor. Messages keep their positions, because records select them by index.
type protobufLayout struct {
	normalize bool
	locations []*descriptorpb.SourceCodeInfo_Location
}

func (l *protobufLayout) place(parent []int32, kind int32, index int) []int32 {
	path := append(slices.Clone(parent), kind, int32(index))
	l.locations = append(l.locations, &descriptorpb.SourceCodeInfo_Location{Path: path, Span: []int32{int32(len(l.locations)) + 1, 0, 1}})
	return path
}

// order returns the numbers below n, sorted if the layout normalizes.
func (l *protobufLayout) order(n int, compare func(i, j int) int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	if l.normalize {
		slices.SortStableFunc(order, compare)
	}
	return order
}

func (l *protobufLayout) file(f protoreflect.FileDescriptor) {
	imports := f.Imports()
	for _, i := range l.order(imports.Len(), func(i, j int) int { return cmp.Compare(imports.Get(i).Path(), imports.Get(j).Path()) }) {
		l.place(nil, pathImport, i)
	}
	for i := range f.Messages().Len() {
		l.message(f.Messages().Get(i), l.place(nil, pathMessage, i))
	}
	l.enums(f.Enums(), nil, pathEnum)
}

func (l *protobufLayout) message(m protoreflect.MessageDescriptor, path []int32) {
	fields, next := m.Fields(), 0
	nestedBefore := func(end int) {
		for ; next < end; next++ {
			l.message(m.Messages().Get(next), l.place(path, pathNestedMessage, next))
		}
	}
	// A map or a group declares a nested message where the field stands.
	declares := func(f protoreflect.FieldDescriptor) bool {
		return f.IsMap() || f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2
	}
	order := l.order(fields.Len(), func(i, j int) int { return cmp.Compare(fields.Get(i).Number(), fields.Get(j).Number()) })
	var declaring []int
	for _, i := range order {
		if declares(fields.Get(i)) {
			declaring = append(declaring, i)
		}
	}
	slices.SortFunc(declaring, func(i, j int) int { return fields.Get(i).Message().Index() - fields.Get(j).Message().Index() })
	for _, i := range order {
		if declares(fields.Get(i)) {
			i, declaring = declaring[0], declaring[1:]
			nestedBefore(min(fields.Get(i).Message().Index(), m.Messages().Len()))
		}
		l.place(path, pathField, i)
	}
	nestedBefore(m.Messages().Len())
	l.enums(m.Enums(), path, pathNestedEnum)
}

func (l *protobufLayout) enums(enums protoreflect.EnumDescriptors, parent []int32, kind int32) {
	for i := range enums.Len() {
		path, values := l.place(parent, kind, i), enums.Get(i).Values()
		l.place(path, pathEnumValue, 0) // The first value is the default.
		for _, j := range l.order(values.Len()-1, func(i, j int) int { return cmp.Compare(values.Get(i+1).Number(), values.Get(j+1).Number()) }) {
			l.place(path, pathEnumValue, j+1)
		}
	}
}
