package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// avroDefinition is the JSON object that defines a named type.
type avroDefinition struct {
	object *document
	source int // 0 for the schema, otherwise the number of the reference
	node   *AvroNode
}

// avroBuilder first collects the definitions of all texts, so that the order of references does not matter.
type avroBuilder struct {
	definitions map[string]*avroDefinition
	aliasBytes  int
	records     []*AvroNode
}

// maxAvroNameBytes bounds the memory of full names, each of which repeats its namespace.
const maxAvroNameBytes = 1000

func (b *avroBuilder) build(text string, references []Reference) (*AvroNode, error) {
	const jsonLevels = 4 * MaxDepth // A record takes three levels of JSON, and a union one more.
	root, err := parseDocument(withoutComments(text), jsonLevels)
	if err == nil {
		err = b.collect(root, "", 0)
	}
	if err != nil {
		return nil, err
	}
	for i, r := range references {
		d, err := parseDocument(withoutComments(r.Text), jsonLevels)
		if err == nil {
			err = b.collect(d, "", i+1)
		}
		if err != nil {
			return nil, fmt.Errorf("reference %.100q: %w", r.Name, err)
		}
	}
	n, failure := b.node(root, "", 0)
	if failure != nil {
		return nil, failure
	}
	return n, nil
}

var stringOrComment = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|//[^\n]*|/\*.*?\*/`)

// withoutComments blanks the comments that Java allows in an Avro file.
func withoutComments(text string) []byte {
	if b := []byte(text); json.Valid(b) {
		return b
	}
	return stringOrComment.ReplaceAllFunc([]byte(text), func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}
		return bytes.Repeat([]byte{' '}, len(match))
	})
}

// checkDefaults encodes the defaults of the schema's own or referenced records within one budget, before the library
// does. The default of a record includes the defaults of its fields, so a short schema can have one of exponential size.
func (b *avroBuilder) checkDefaults(referenced bool) error {
	const budget = 500_000
	e := avroEncoder{inDefault: true, steps: maxEncodeSteps - budget}
	for _, record := range b.records {
		for _, f := range record.Fields {
			if f.defaultValue == nil || record.referenced != referenced {
				continue
			}
			if err := e.value(f.Type, f.defaultValue, 0); e.exhausted() {
				return errors.New("the defaults of the schema are too large")
			} else if err != nil {
				return fmt.Errorf("field %s of record %s has an invalid default: %w", clip(f.Name, 100), record.Name, err)
			}
		}
	}
	return nil
}

func qualifyAvro(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func definedName(d *document, namespace string) string {
	if own, ok := d.string("namespace"); ok {
		namespace = own
	}
	name, _ := d.string("name")
	return qualifyAvro(name, namespace)
}

func (b *avroBuilder) collect(d *document, namespace string, source int) error {
	children := d.items
	switch kind, _ := d.string("type"); kind {
	case "array":
		children = []*document{d.get("items")}
	case "map":
		children = []*document{d.get("values")}
	case "record", "error", "enum", "fixed":
		if name, _ := d.string("name"); name == "" {
			return fmt.Errorf(`a type of kind %s needs a "name"`, kind)
		}
		name := definedName(d, namespace)
		if err := b.define(name, d, source); err != nil {
			return err
		}
		namespace, _ = splitAvroName(name)
		if fields, _ := d.list("fields"); kind == "record" || kind == "error" {
			for _, f := range fields {
				children = append(children, f.get("type"))
			}
		}
	}
	for _, child := range children {
		if child == nil {
			continue // avroBuilder.node reports it.
		}
		if err := b.collect(child, namespace, source); err != nil {
			return err
		}
	}
	return nil
}

// define accepts a second definition only from another text, and only if it is the same.
func (b *avroBuilder) define(name string, d *document, source int) error {
	body := func(d *document) []byte {
		return appendMembers([]byte{'{'}, without(d.members, "name", "namespace"), jsonStyle{sorted: true})
	}
	_, primitive := avroPrimitive(name)
	switch first := b.definitions[name]; {
	case len(name) > maxAvroNameBytes:
		return fmt.Errorf("the name %.100q is longer than %d bytes", name, maxAvroNameBytes)
	case primitive:
		return fmt.Errorf("a named type cannot have the name of the primitive type %s", name)
	case first == nil:
		b.definitions[name] = &avroDefinition{object: d, source: source}
	case first.source == source || !bytes.Equal(body(first.object), body(d)):
		return fmt.Errorf("type %q is defined twice: define it once, and use its name elsewhere", name)
	}
	return nil
}

func without(members []member, names ...string) []member {
	var rest []member
	for _, m := range members {
		if !slices.Contains(names, m.name) {
			rest = append(rest, m)
		}
	}
	return rest
}

func avroProperties(d *document) []member {
	return without(d.members, "type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "size", "symbols")
}

func (b *avroBuilder) node(d *document, namespace string, depth int) (*AvroNode, *FieldError) {
	switch {
	case depth > MaxDepth:
		return nil, fieldErrorf("the schema has more than %d levels of nesting", MaxDepth)
	case d == nil:
		return nil, fieldErrorf(`a type is missing: a field needs "type", an array "items" and a map "values"`)
	case d.kind == jsonArray:
		return b.union(d, namespace, depth)
	}
	name, ok := d.string("type")
	if d.kind == jsonString {
		name, ok = d.text, true
	}
	if !ok {
		return nil, fieldErrorf(`a type must be a name, a union, or an object whose "type" is a name`)
	}
	if kind, ok := avroPrimitive(name); ok {
		n := &AvroNode{Kind: kind, properties: avroProperties(d)}
		n.setLogical(d)
		return n, nil
	}
	if d.kind == jsonObject {
		switch name {
		case "array":
			items, err := b.node(d.get("items"), namespace, depth+1)
			return &AvroNode{Kind: AvroArray, Items: items, properties: avroProperties(d)}, err
		case "map":
			values, err := b.node(d.get("values"), namespace, depth+1)
			return &AvroNode{Kind: AvroMap, Items: values, properties: avroProperties(d)}, err
		case "record", "error", "enum", "fixed":
			return b.named(definedName(d, namespace), depth)
		}
	}
	for _, full := range []string{qualifyAvro(name, namespace), name} {
		if b.definitions[full] != nil {
			return b.named(full, depth)
		}
	}
	return nil, fieldErrorf("unknown type %.200q: define it, or add a reference to the subject that defines it", name)
}

func (b *avroBuilder) union(d *document, namespace string, depth int) (*AvroNode, *FieldError) {
	n := &AvroNode{Kind: AvroUnion}
	for _, item := range d.items {
		if item.kind == jsonArray {
			return nil, fieldErrorf("a union cannot contain a union")
		}
		branch, err := b.node(item, namespace, depth)
		if err != nil {
			return nil, err
		}
		n.Branches = append(n.Branches, branch)
	}
	return n, nil
}

func (b *avroBuilder) named(name string, depth int) (*AvroNode, *FieldError) {
	definition := b.definitions[name]
	if definition.node != nil {
		return definition.node, nil
	}
	d := definition.object
	n := &AvroNode{Name: name, referenced: definition.source > 0, doc: stringMember(d, "doc"), properties: avroProperties(d)}
	definition.node = n
	namespace, _ := splitAvroName(name)
	aliases, err := stringList(d, "aliases")
	for _, alias := range aliases {
		if b.aliasBytes += len(namespace) + len(alias); b.aliasBytes > MaxTotalBytes {
			return nil, fieldErrorf("the full names of the aliases exceed 4 MiB")
		}
		n.aliases = append(n.aliases, qualifyAvro(alias, namespace))
	}
	if err != nil {
		return nil, fieldErrorf("type %s: %v", name, err)
	}
	n.aliases = distinct(n.aliases)
	switch kind, _ := d.string("type"); kind {
	case "enum":
		n.Kind, n.enumDefault, n.properties = AvroEnum, stringMember(d, "default"), without(n.properties, "default")
		if n.Symbols, err = stringList(d, "symbols"); err != nil || d.get("symbols") == nil {
			return nil, fieldErrorf(`enum %s needs "symbols", an array of strings`, name)
		}
	case "fixed":
		if n.Kind, n.Size = AvroFixed, intMember(d, "size"); n.Size < 0 {
			return nil, fieldErrorf(`fixed %s needs a "size" that is a whole number`, name)
		}
		n.setLogical(d)
	default:
		n.Kind, n.isError = AvroRecord, kind == "error"
		b.records = append(b.records, n)
		return n, b.fields(n, d, depth)
	}
	return n, nil
}

func (b *avroBuilder) fields(n *AvroNode, record *document, depth int) *FieldError {
	fields, ok := record.list("fields")
	if !ok {
		return fieldErrorf(`record %s needs "fields", an array`, n.Name)
	}
	namespace, _ := splitAvroName(n.Name)
	for _, d := range fields {
		f, err := newAvroField(d)
		if err != nil {
			return fieldErrorf("record %s: %v", n.Name, err).in(f.Name)
		}
		var failure *FieldError
		if f.Type, failure = b.node(d.get("type"), namespace, depth+1); failure != nil {
			return failure.in(f.Name)
		}
		// Java converts a quoted default of a float or double to a number.
		if v := f.defaultValue; v != nil && v.kind == jsonString && (f.Type.Kind == AvroFloat || f.Type.Kind == AvroDouble) {
			if x, err := strconv.ParseFloat(v.text, 64); err == nil && !math.IsNaN(x) && !math.IsInf(x, 0) {
				f.defaultValue = &document{kind: jsonNumber, text: strconv.FormatFloat(x, 'e', -1, 64)}
			}
		}
		n.Fields = append(n.Fields, f)
	}
	return nil
}

func newAvroField(d *document) (f AvroField, err error) {
	f = AvroField{
		doc: stringMember(d, "doc"), defaultValue: d.get("default"),
		properties: without(d.members, "name", "type", "doc", "default", "order", "aliases"),
	}
	if f.Name, _ = d.string("name"); f.Name == "" {
		return f, errors.New(`a field needs a "name"`)
	}
	if order := d.get("order"); order != nil {
		if f.order = strings.ToLower(order.text); !slices.Contains([]string{"ascending", "descending", "ignore"}, f.order) {
			return f, errors.New(`"order" must be ascending, descending or ignore`)
		}
	}
	aliases, err := stringList(d, "aliases")
	f.aliases = distinct(aliases)
	return f, err
}

func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

func stringMember(d *document, name string) *document {
	if _, ok := d.string(name); ok {
		return d.get(name)
	}
	return nil
}

// intMember returns a negative number unless the member is a whole number of 31 bits.
func intMember(d *document, name string) int {
	if v := d.get(name); v != nil && v.kind == jsonNumber {
		if n, err := strconv.ParseInt(v.text, 10, 32); err == nil {
			return int(n)
		}
	}
	return -1
}

func stringList(d *document, name string) ([]string, error) {
	items, ok := d.list(name)
	var list []string
	for _, item := range items {
		ok = ok && item.kind == jsonString
		list = append(list, item.text)
	}
	if !ok && d.get(name) != nil {
		return nil, fmt.Errorf("%q must be an array of strings", name)
	}
	return list, nil
}

func (n *AvroNode) setLogical(d *document) {
	logical, _ := d.string("logicalType")
	valid := false
	switch logical {
	case "date", "time-millis":
		valid = n.Kind == AvroInt
	case "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
		"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos":
		valid = n.Kind == AvroLong
	case "uuid":
		valid = n.Kind == AvroString || n.Kind == AvroFixed && n.Size == 16
	case "duration":
		valid = n.Kind == AvroFixed && n.Size == 12
	case "big-decimal":
		valid = n.Kind == AvroBytes
	case "decimal":
		precision, scale := intMember(d, "precision"), 0
		if d.get("scale") != nil {
			scale = intMember(d, "scale")
		}
		fits := n.Kind == AvroBytes || n.Kind == AvroFixed && float64(precision) <= math.Log10(2)*(8*float64(n.Size)-1)
		if valid = fits && precision > 0 && scale >= 0 && scale <= precision; valid {
			n.Precision, n.Scale = precision, scale
		}
	}
	if valid {
		n.Logical = logical
	}
}
