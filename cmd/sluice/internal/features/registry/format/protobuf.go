package format

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufPath is the file name of every schema. A registry does not store file names.
const protobufPath = "default"

// maxProtobufElements limits the statements of a file, because some checks of the libraries take quadratic time.
const maxProtobufElements = 20_000

type protobufSchema struct {
	file  protoreflect.FileDescriptor
	files *protoregistry.Files // the file and its imports
	types *dynamicpb.Types
}

func (s *Schema) parseProtobuf(text string, references []Reference) error {
	texts := map[string]string{}
	for _, r := range references {
		texts[r.Name] = r.Text
	}
	texts[protobufPath] = text
	p, serialized, err := compileProtobuf(texts)
	if err != nil {
		return err
	}
	if s.canonical, err = p.print(false); err != nil {
		return err
	}
	if serialized {
		// A descriptor can hold what source text cannot express. The stored text is what every broker will use.
		texts[protobufPath] = s.canonical
		if p, _, err = compileProtobuf(texts); err != nil {
			return fmt.Errorf("the descriptor is not a valid Protobuf file: %w", err)
		}
		if s.canonical, err = p.print(false); err != nil {
			return err
		}
	}
	s.protobuf = p
	s.identify(s.canonical)
	if messages := p.file.Messages(); messages.Len() > 0 {
		s.recordName = string(messages.Get(0).FullName())
	}
	return nil
}

// compileProtobuf also reports whether the schema was given as a descriptor.
func compileProtobuf(texts map[string]string) (*protobufSchema, bool, error) {
	root, err := protobufSource(protobufPath, texts[protobufPath])
	if err != nil {
		return nil, false, err
	}
	standard := protocompile.WithStandardImports(protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		return protocompile.SearchResult{}, fmt.Errorf("import %.200q is not built in: add a reference with this name", path)
	}))
	resolve := func(path string) (protocompile.SearchResult, error) {
		if path == protobufPath {
			return root, nil
		}
		if text, ok := texts[path]; ok && !strings.HasPrefix(path, "google/protobuf/") {
			return protobufSource(path, text)
		}
		if text := builtinImport(path); text != "" {
			return protobufSource(path, text)
		}
		// The standard files import each other, so a reference cannot replace one of them.
		result, err := standard.FindFileByPath(path)
		if text, ok := texts[path]; ok && err != nil {
			return protobufSource(path, text)
		}
		return result, err
	}
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.ResolverFunc(resolve)}
	linked, err := compiler.Compile(context.Background(), protobufPath)
	if err != nil {
		return nil, false, err
	}
	p := &protobufSchema{files: new(protoregistry.Files)}
	p.types = dynamicpb.NewTypes(p.files)
	p.file, err = p.register(linked[0])
	return p, root.Proto != nil, err
}

// register rebuilds a file with the Protobuf runtime, whose descriptors are faster and retain no syntax tree.
func (p *protobufSchema) register(linked protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if file, err := p.files.FindFileByPath(linked.Path()); err == nil {
		return file, nil
	}
	for i := range linked.Imports().Len() {
		if _, err := p.register(linked.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	var descriptor *descriptorpb.FileDescriptorProto
	if result, ok := linked.(linker.Result); ok {
		descriptor = result.FileDescriptorProto()
	} else {
		descriptor = protodesc.ToFileDescriptorProto(linked)
	}
	// Options that refer to extensions would retain the compiler's descriptors. Marshalling makes them unknown fields.
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(descriptor)
	if err != nil {
		return nil, err
	}
	if descriptor, err = unmarshalDescriptor(b); err != nil {
		return nil, err
	}
	file, err := protodesc.NewFile(descriptor, p.files)
	if err != nil {
		return nil, err
	}
	return file, p.files.RegisterFile(file)
}

func unmarshalDescriptor(b []byte) (*descriptorpb.FileDescriptorProto, error) {
	file := new(descriptorpb.FileDescriptorProto)
	err := proto.UnmarshalOptions{RecursionLimit: MaxDepth, Resolver: new(protoregistry.Types)}.Unmarshal(b, file)
	file.SourceCodeInfo = nil
	return file, err
}

// protobufSource reads either form of a file. Source text is never valid base64: it has a semicolon or a brace.
func protobufSource(path, text string) (protocompile.SearchResult, error) {
	var none protocompile.SearchResult
	if strings.TrimSpace(text) == "" {
		return none, errors.New("the schema is empty")
	}
	if b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text)); err == nil {
		file, err := unmarshalDescriptor(b)
		if err != nil {
			return none, fmt.Errorf("the schema is neither Protobuf source text nor a FileDescriptorProto in base64: %w", err)
		}
		file.Name = &path
		if err := checkDescriptorSize(file); err != nil {
			return none, err
		}
		return protocompile.SearchResult{Proto: file}, addJSONNames(file)
	}
	if err := checkSourceDepth(text); err != nil {
		return none, err
	}
	tree, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return none, err
	}
	unchecked, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return none, err
	}
	file := unchecked.FileDescriptorProto()
	if err := checkDescriptorSize(file); err != nil {
		return none, err
	}
	if markMapEntries(file.MessageType) {
		return protocompile.SearchResult{Proto: file}, nil
	}
	return protocompile.SearchResult{AST: tree}, nil
}

// markMapEntries interprets "option map_entry = true". The compiler rejects it in source text, but Java's serializer
// writes every map that way.
func markMapEntries(messages []*descriptorpb.DescriptorProto) (found bool) {
	for _, m := range messages {
		i := slices.IndexFunc(m.GetOptions().GetUninterpretedOption(), func(o *descriptorpb.UninterpretedOption) bool {
			return len(o.Name) == 1 && !o.Name[0].GetIsExtension() && o.Name[0].GetNamePart() == "map_entry" && o.GetIdentifierValue() == "true"
		})
		if i >= 0 {
			m.Options.UninterpretedOption = slices.Delete(m.Options.UninterpretedOption, i, i+1)
			m.Options.MapEntry, found = proto.Bool(true), true
		}
		found = markMapEntries(m.NestedType) || found
	}
	return found
}

func checkDescriptorSize(file *descriptorpb.FileDescriptorProto) error {
	const maxNameBytes = 1000
	elements := len(file.Dependency)
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, d proto.Message) error {
		switch d := d.(type) {
		case *descriptorpb.DescriptorProto:
			elements += len(d.ReservedRange) + len(d.ReservedName) + len(d.ExtensionRange)
		case *descriptorpb.EnumDescriptorProto:
			elements += len(d.ReservedRange) + len(d.ReservedName)
		}
		if len(name) > maxNameBytes {
			return fmt.Errorf("the name %.100q is longer than %d bytes", name, maxNameBytes)
		}
		if elements++; elements > maxProtobufElements {
			return fmt.Errorf("the file has more than %d messages, fields and other elements", maxProtobufElements)
		}
		return nil
	})
}

// checkSourceDepth limits the nesting of option values. The compiler limits only the nesting of messages.
func checkSourceDepth(text string) error {
	for depth := 0; text != ""; {
		c, rest := text[0], text[1:]
		switch {
		case strings.HasPrefix(text, "//"):
			_, rest, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, rest, _ = strings.Cut(text[2:], "*/")
		case c == '"' || c == '\'':
			i := 0
			for ; i < len(rest) && rest[i] != c && rest[i] != '\n'; i++ {
				if rest[i] == '\\' {
					i++
				}
			}
			rest = rest[min(i+1, len(rest)):]
		case c == '{' || c == '[' || c == '<':
			if depth++; depth > MaxDepth {
				return fmt.Errorf("the schema has more than %d levels of nesting", MaxDepth)
			}
		case c == '}' || c == ']' || c == '>':
			depth = max(depth-1, 0)
		}
		text = rest
	}
	return nil
}

// File returns the descriptor of a Protobuf schema, or nil for another format.
func (s *Schema) File() protoreflect.FileDescriptor {
	if s.protobuf == nil {
		return nil
	}
	return s.protobuf.file
}

// Serialized returns a Protobuf schema as a FileDescriptorProto in base64, and another schema as its canonical text.
func (s *Schema) Serialized() (string, error) {
	if s.protobuf == nil {
		return s.canonical, nil
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(s.protobuf.file))
	return base64.StdEncoding.EncodeToString(b), err
}

// Message returns the Protobuf message type that indexes select. It does not allocate if the type exists.
func (s *Schema) Message(indexes Indexes) (protoreflect.MessageDescriptor, error) {
	if s.protobuf == nil {
		return nil, fmt.Errorf("the schema is %s, not PROTOBUF", s.typ)
	}
	return MessageAt(s.protobuf.file, indexes)
}

// MessageAt is Schema.Message for a file that the caller has compiled.
func MessageAt(file protoreflect.FileDescriptor, indexes Indexes) (protoreflect.MessageDescriptor, error) {
	for messages, rest := file.Messages(), indexes; ; {
		i, n := binary.Varint(rest)
		m := nestedMessage(messages, int(i))
		if m == nil {
			return nil, fmt.Errorf("the schema has no message at index %v", slices.Collect(slices.Clone(indexes).All()))
		}
		if n <= 0 || n == len(rest) {
			return m, nil
		}
		messages, rest = m.Messages(), rest[n:]
	}
}

// nestedMessage counts map entries, as descriptors do. A record is never a map entry, so an index that selects one
// comes from a serializer that counts only the messages in the source text.
func nestedMessage(messages protoreflect.MessageDescriptors, index int) protoreflect.MessageDescriptor {
	if index < 0 || index >= messages.Len() {
		return nil
	}
	if m := messages.Get(index); !m.IsMapEntry() {
		return m
	}
	for i := range messages.Len() {
		if m := messages.Get(i); !m.IsMapEntry() {
			if index--; index < 0 {
				return m
			}
		}
	}
	return nil
}
