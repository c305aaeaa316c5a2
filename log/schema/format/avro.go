package format

import (
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// AvroKind is the type of an AvroNode.
type AvroKind uint8

// The Avro types. An Avro error is an AvroRecord.
const (
	AvroNull AvroKind = iota
	AvroBoolean
	AvroInt
	AvroLong
	AvroFloat
	AvroDouble
	AvroBytes
	AvroString
	AvroRecord
	AvroEnum
	AvroFixed
	AvroArray
	AvroMap
	AvroUnion
)

var avroKindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "fixed", "array", "map", "union",
}

// String returns the name of the type in a schema.
func (k AvroKind) String() string { return avroKindNames[k] }

func avroPrimitive(name string) (AvroKind, bool) {
	i := slices.Index(avroKindNames[:AvroRecord], name)
	return AvroKind(i), i >= 0
}

// AvroNode is a type in an Avro schema. Every use of a named type points to the same node, so the nodes of a
// recursive schema form a cycle. Callers must not change a node.
type AvroNode struct {
	Kind     AvroKind
	Name     string      // the full name of a record, enum or fixed
	Fields   []AvroField // of a record
	Items    *AvroNode   // the items of an array, or the values of a map
	Branches []*AvroNode // of a union
	Symbols  []string    // of an enum
	Size     int         // of a fixed
	// Logical is the logical type. It is empty if the specification says to ignore the schema's logicalType.
	Logical          string
	Precision, Scale int // of a decimal

	isError     bool
	referenced  bool // defined by a reference
	doc         *document
	enumDefault *document
	aliases     []string // full names
	properties  []member
}

// AvroField is a field of a record.
type AvroField struct {
	Name string
	Type *AvroNode

	doc          *document
	defaultValue *document
	order        string
	aliases      []string
	properties   []member
}

// Aliases returns the former names of the field.
func (f *AvroField) Aliases() []string { return f.aliases }

// label returns the name that distinguishes the branches of a union.
func (n *AvroNode) label() string {
	if n.Name != "" {
		return n.Name
	}
	return n.Kind.String()
}

func splitAvroName(full string) (namespace, name string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

type avroSchema struct{ root *AvroNode }

// Avro returns the root of an Avro schema with its references resolved, or nil for another format.
func (s *Schema) Avro() *AvroNode {
	if s.avro == nil {
		return nil
	}
	return s.avro.root
}

// parseAvro builds its own tree, because the library's tree loses the order of properties and the spelling of
// defaults, which the canonical text keeps.
func (s *Schema) parseAvro(text string, references []Reference) error {
	b := avroBuilder{definitions: map[string]*avroDefinition{}}
	root, err := b.build(text, references)
	if err != nil {
		return err
	}
	s.avro, s.canonical, s.recordName, s.flaw = &avroSchema{root}, printAvro(root, avroStyle{}), root.Name, b.flaw(root)
	s.identify(printAvro(root, avroStyle{inline: true}))
	return nil
}

// flaw checks defaults, and lets the library check names and unions. The library sees the referenced types too, so its
// verdict counts only if it accepts those alone.
func (b *avroBuilder) flaw(root *AvroNode) error {
	check := func(n *AvroNode) error {
		_, err := avro.Parse(printAvro(n, avroStyle{inline: true, bare: true}), avro.WithLaxNames(avro.JavaNaming))
		return err
	}
	if err := b.checkDefaults(false); err != nil || b.checkDefaults(true) != nil {
		return err
	}
	err, referenced := check(root), &AvroNode{Kind: AvroUnion}
	for _, d := range b.definitions {
		if d.node != nil && d.source > 0 {
			referenced.Branches = append(referenced.Branches, d.node)
		}
	}
	if err != nil && len(referenced.Branches) > 0 && check(referenced) != nil {
		return nil
	}
	return err
}
