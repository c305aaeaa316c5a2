package format

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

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

	implicit        map[protoreflect.FullName]bool // true for the messages that the canonical text does not declare
	declaresEntries bool
	disputed        bool
	isDescriptor    bool
	renamed         bool

	open lazyOpenTypes
}

// strictness says which files the compiler gets unchanged. It gets the others through stripProtobuf.
type strictness uint8

const (
	strictAll strictness = iota
	strictRoot
	strictNone
)

func (s *Schema) parseProtobuf(text string, references []Reference) error {
	texts := map[string]string{}
	for _, r := range references {
		texts[r.Name] = r.Text
	}
	texts[protobufPath] = text
	level := strictAll
	p, synthetic, strictErr := compileProtobuf(texts, level)
	for p == nil && level < strictNone {
		level++
		p, synthetic, _ = compileProtobuf(texts, level) // The first error says the most.
	}
	if p == nil {
		return strictErr
	}
	var err error
	if level == strictNone {
		s.canonical, s.flaw = text, strictErr
	} else if s.canonical, err = p.print(protobufStyle{}); err != nil {
		return err
	}
	if isDescriptor, renamed := p.isDescriptor, p.renamed; synthetic && s.canonical != text {
		// A descriptor can hold what source text cannot express. The stored text is what every broker will use.
		texts[protobufPath] = s.canonical
		if p, _, err = compileProtobuf(texts, level); err != nil {
			return fmt.Errorf("the descriptor is not a valid Protobuf file: %w", err)
		}
		if s.canonical, err = p.print(protobufStyle{}); err != nil {
			return err
		}
		p.isDescriptor, p.renamed = isDescriptor, renamed
	}
	s.protobuf = p
	s.identity = sync.OnceValue(func() Identity { return s.hash(s.printProtobuf(protobufStyle{oneofsLast: true, unordered: true})) })
	if messages := p.file.Messages(); messages.Len() > 0 {
		s.recordName = string(messages.Get(0).FullName())
	}
	return nil
}

// compileProtobuf also reports whether the compiler got the schema as a descriptor, which it checks less.
func compileProtobuf(texts map[string]string, level strictness) (*protobufSchema, bool, error) {
	standard := protocompile.WithStandardImports(protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		return protocompile.SearchResult{}, fmt.Errorf("import %.200q is not built in: add a reference with this name", path)
	}))
	exists := func(path string) bool {
		_, err := standard.FindFileByPath(path)
		return err == nil || texts[path] != "" || builtinImport(path) != ""
	}
	load := func(path, text string, strip bool) (protobufFile, error) {
		f, err := protobufSource(path, text)
		f.renamed = err == nil && f.Proto != nil && renameMapEntries(f.descriptor, f.entries)
		if err == nil && strip {
			stripProtobuf(f.descriptor, exists)
			f.SearchResult = protocompile.SearchResult{Proto: f.descriptor}
		}
		return f, err
	}
	root, err := load(protobufPath, texts[protobufPath], level == strictNone)
	if err != nil {
		return nil, false, err
	}
	resolve := func(path string) (protocompile.SearchResult, error) {
		if path == protobufPath {
			return root.SearchResult, nil
		}
		text, referenced := texts[path]
		// The standard files import each other, so a reference cannot replace one of them.
		if result, err := standard.FindFileByPath(path); err == nil || !referenced && builtinImport(path) == "" {
			return result, err
		}
		f, err := load(path, cmp.Or(text, builtinImport(path)), level > strictAll)
		return f.SearchResult, err
	}
	compiler := protocompile.Compiler{MaxParallelism: 1, Resolver: protocompile.ResolverFunc(resolve)}
	linked, err := compiler.Compile(context.Background(), protobufPath)
	if err != nil {
		return nil, false, err
	}
	p := &protobufSchema{files: new(protoregistry.Files), isDescriptor: root.isDescriptor, renamed: root.renamed}
	p.types = dynamicpb.NewTypes(p.files)
	if p.file, err = p.register(linked[0]); err != nil {
		return nil, false, err
	}
	p.findImplicit(func(entry protoreflect.FullName) bool { return root.isDescriptor || root.entries[entry] })
	return p, root.Proto != nil, nil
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

// protobufFile is a file that is not linked yet.
type protobufFile struct {
	protocompile.SearchResult
	descriptor   *descriptorpb.FileDescriptorProto
	entries      map[protoreflect.FullName]bool // the map entries that source text declares
	isDescriptor bool
	renamed      bool
}

// protobufSource reads either form of a file. Source text is never valid base64: it has a semicolon or a brace.
func protobufSource(path, text string) (protobufFile, error) {
	var none protobufFile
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
		return protobufFile{SearchResult: protocompile.SearchResult{Proto: file}, descriptor: file, isDescriptor: true}, addJSONNames(file)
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
	f := protobufFile{SearchResult: protocompile.SearchResult{AST: tree}, descriptor: file, entries: markMapEntries(file)}
	if len(f.entries) > 0 {
		f.SearchResult = protocompile.SearchResult{Proto: file}
	}
	return f, nil
}

// markMapEntries interprets "option map_entry = true", and returns the messages that have it. The compiler rejects
// the option in source text, but Java's serializer writes every map that way.
func markMapEntries(file *descriptorpb.FileDescriptorProto) map[protoreflect.FullName]bool {
	entries := map[protoreflect.FullName]bool{}
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, d proto.Message) error { // The function never fails.
		m, _ := d.(*descriptorpb.DescriptorProto)
		i := slices.IndexFunc(m.GetOptions().GetUninterpretedOption(), func(o *descriptorpb.UninterpretedOption) bool {
			return len(o.Name) == 1 && !o.Name[0].GetIsExtension() && o.Name[0].GetNamePart() == "map_entry" && o.GetIdentifierValue() == "true"
		})
		if i >= 0 {
			m.Options.UninterpretedOption = slices.Delete(m.Options.UninterpretedOption, i, i+1)
			m.Options.MapEntry, entries[name] = new(true), true
		}
		return nil
	})
	return entries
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

// checkSourceDepth limits the nesting of option values, and the path in an option's name, which nests as well.
// The compiler limits only the nesting of messages.
func checkSourceDepth(text string) error {
	for depth, path := 0, 0; text != ""; {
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
			path = 0
			if depth++; depth > MaxDepth {
				return fmt.Errorf("the schema has more than %d levels of nesting", MaxDepth)
			}
		case c == '}' || c == ']' || c == '>':
			depth = max(depth-1, 0)
		case c == '=' || c == ';' || c == ',' || c == ':':
			path = 0
		case c == '.':
			if path++; path > MaxDepth {
				return fmt.Errorf("a name in the schema has more than %d parts", MaxDepth)
			}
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
func (s *Schema) Serialized() (string, error) { return s.serialized(false) }

// SerializedWithPadding is Serialized for a reader that skips map entries. Each declared entry gets an empty message
// beside it, which that reader counts in its place.
func (s *Schema) SerializedWithPadding() (string, error) { return s.serialized(true) }

func (s *Schema) serialized(pad bool) (string, error) {
	if s.protobuf == nil {
		return s.canonical, nil
	}
	file := protodesc.ToFileDescriptorProto(s.protobuf.file)
	if pad {
		s.protobuf.eachDeclaredEntry(file, func(parent, entry *descriptorpb.DescriptorProto) {
			padding := &descriptorpb.DescriptorProto{Name: new(entry.GetName() + "_Padding")}
			parent.NestedType = slices.Insert(parent.NestedType, slices.Index(parent.NestedType, entry), padding)
		})
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(b), err
}
