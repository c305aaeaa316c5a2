package format

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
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

// protobufStyle selects a text of a file. The zero value is the canonical text.
type protobufStyle struct {
	normalize  bool // sort fields, imports and enum values, and qualify names
	collapse   bool // declare no map entry
	mapsLast   bool // put nested messages before the fields
	oneofsLast bool // put oneofs after the other fields and sort imports, because Java reorders both
	unordered  bool // ignore where maps and groups stand among the nested messages; the text is only for comparing
}

// disputeNotice begins the text of a schema whose indexes are disputed.
const disputeNotice = "// Clients disagree on the index of a nested type that follows a map or group. To write one as a record, declare it first.\n"

func (p *protobufSchema) print(style protobufStyle) (text string, err error) {
	defer recoverTo(&err)
	descriptor := protodesc.ToFileDescriptorProto(p.file)
	if !style.collapse {
		// The printer declares an entry only if it takes it for an ordinary message.
		p.eachDeclaredEntry(descriptor, func(_, entry *descriptorpb.DescriptorProto) {
			entry.Options = &descriptorpb.MessageOptions{UninterpretedOption: []*descriptorpb.UninterpretedOption{{
				Name:            []*descriptorpb.UninterpretedOption_NamePart{{NamePart: new("map_entry"), IsExtension: new(false)}},
				IdentifierValue: new("true"),
			}}}
		})
	}
	layout := protobufLayout{protobufStyle: style, implicit: p.implicit}
	layout.file(p.file)
	descriptor.SourceCodeInfo = &descriptorpb.SourceCodeInfo{Location: layout.locations}
	file, err := protodesc.NewFile(descriptor, p.files)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	if p.disputed && !style.collapse && !style.unordered {
		out.WriteString(disputeNotice)
	}
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: style.normalize}
	err = printer.PrintProtoFile(file, &out)
	return WithoutExponentSigns(out.String()), err
}

// printProtobuf returns the canonical text if the style fails.
func (s *Schema) printProtobuf(style protobufStyle) string {
	if text, err := s.protobuf.print(style); err == nil {
		return text
	}
	return s.canonical
}

// eachDeclaredEntry calls f for the map entries that the canonical text declares, in a copy of the file's descriptor.
func (p *protobufSchema) eachDeclaredEntry(file *descriptorpb.FileDescriptorProto, f func(parent, entry *descriptorpb.DescriptorProto)) {
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, d proto.Message) error { // The function never fails.
		parent, _ := d.(*descriptorpb.DescriptorProto)
		for _, m := range slices.Clone(parent.GetNestedType()) {
			if m.GetOptions().GetMapEntry() && !p.implicit[name.Append(protoreflect.Name(m.GetName()))] {
				f(parent, m)
			}
		}
		return nil
	})
}

var stringOrExponent = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|\de\+`)

// WithoutExponentSigns rewrites 1e+06 in Protobuf source text as 1e06, because Java's parser rejects a plus sign.
func WithoutExponentSigns(text string) string {
	if !strings.Contains(text, "e+") || !strings.Contains(text, ";") { // A descriptor in base64 has no semicolon.
		return text
	}
	return stringOrExponent.ReplaceAllStringFunc(text, func(match string) string { return strings.TrimSuffix(match, "+") })
}

// protobufLayout orders the elements of a file for the printer by giving them source locations. The order depends only
// on the descriptor. Messages keep their positions, because records select them by index.
type protobufLayout struct {
	protobufStyle
	implicit  map[protoreflect.FullName]bool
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
	sorting := protobufLayout{protobufStyle: protobufStyle{normalize: l.normalize || l.oneofsLast}}
	for _, i := range sorting.order(imports.Len(), func(i, j int) int { return cmp.Compare(imports.Get(i).Path(), imports.Get(j).Path()) }) {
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
		inline := f.IsMap() && (l.collapse || l.implicit[f.Message().FullName()]) || f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2
		return inline && !l.unordered && !l.mapsLast
	}
	order := l.order(fields.Len(), func(i, j int) int { return cmp.Compare(fields.Get(i).Number(), fields.Get(j).Number()) })
	if l.oneofsLast && !l.normalize {
		slices.SortStableFunc(order, func(i, j int) int { return printRank(fields.Get(i)) - printRank(fields.Get(j)) })
	}
	if l.mapsLast {
		nestedBefore(m.Messages().Len())
	}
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

// printRank orders fields as Java prints them: plain fields, oneofs, groups.
func printRank(f protoreflect.FieldDescriptor) int {
	switch oneof := f.ContainingOneof(); {
	case oneof != nil && !oneof.IsSynthetic():
		return 1
	case f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2:
		return 2
	}
	return 0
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
