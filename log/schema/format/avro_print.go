package format

import (
	"slices"
	"strconv"
)

type avroStyle struct {
	inline  bool // define referenced types in place
	sorted  bool // sort properties and aliases
	byValue bool // see jsonStyle
	bare    bool // omit properties, in which the library rejects some logical types that Java ignores
}

// avroPrinter prints a schema as Java's Schema.toString does.
type avroPrinter struct {
	avroStyle
	out     []byte
	defined map[*AvroNode]bool
}

func printAvro(root *AvroNode, style avroStyle) string {
	p := avroPrinter{avroStyle: style, defined: map[*AvroNode]bool{}}
	p.node(root, "")
	return string(p.out)
}

func (p *avroPrinter) raw(s string) { p.out = append(p.out, s...) }

func (p *avroPrinter) name(name string) { p.out = appendName(p.out, name) }

func (p *avroPrinter) text(name, value string) {
	p.out = appendString(appendName(p.out, name), value)
}

func (p *avroPrinter) optional(name string, value *document) {
	if value != nil {
		p.out = value.append(appendName(p.out, name), jsonStyle{sorted: p.sorted, javaNumbers: true, byValue: p.byValue})
	}
}

func (p *avroPrinter) properties(members []member) {
	if !p.bare {
		logical := (&document{members: members}).get("logicalType") != nil // A decimal with the scale 2.0 is no decimal.
		p.out = appendMembers(p.out, members, jsonStyle{sorted: p.sorted, javaNumbers: true, byValue: p.byValue && !logical})
	}
}

func (p *avroPrinter) list(name string, values []string) {
	p.name(name)
	p.raw("[")
	for _, v := range values {
		p.out = appendString(appendComma(p.out), v)
	}
	p.raw("]")
}

func (p *avroPrinter) aliases(names []string) {
	if p.sorted {
		names = slices.Sorted(slices.Values(names))
	}
	if len(names) > 0 && !p.bare {
		p.list("aliases", names)
	}
}

// relativeAvroName omits the namespace if it is the enclosing one, unless the rest would read as a type's keyword.
func relativeAvroName(full, enclosing string) string {
	if namespace, name := splitAvroName(full); namespace == enclosing && !slices.Contains(avroKindNames[:], name) {
		return name
	}
	return full
}

func (p *avroPrinter) node(n *AvroNode, namespace string) {
	switch {
	case n.Kind == AvroUnion:
		p.raw("[")
		for _, branch := range n.Branches {
			p.out = appendComma(p.out)
			p.node(branch, namespace)
		}
		p.raw("]")
	case n.Name != "" && (p.defined[n] || n.referenced && !p.inline):
		p.out = appendString(p.out, relativeAvroName(n.Name, namespace))
	case n.Name != "":
		p.definition(n, namespace)
	case n.Items == nil && len(n.properties) == 0:
		p.out = appendString(p.out, n.Kind.String())
	default:
		p.raw("{")
		p.text("type", n.Kind.String())
		switch n.Kind {
		case AvroArray:
			p.name("items")
			p.node(n.Items, namespace)
		case AvroMap:
			p.name("values")
			p.node(n.Items, namespace)
		}
		p.properties(n.properties)
		p.raw("}")
	}
}

func (p *avroPrinter) definition(n *AvroNode, enclosing string) {
	p.defined[n] = true
	namespace, name := splitAvroName(n.Name)
	p.raw("{")
	if n.isError {
		p.text("type", "error")
	} else {
		p.text("type", n.Kind.String())
	}
	p.text("name", name)
	if namespace != enclosing {
		p.text("namespace", namespace)
	}
	p.optional("doc", n.doc)
	switch n.Kind {
	case AvroEnum:
		p.list("symbols", n.Symbols)
		p.optional("default", n.enumDefault)
	case AvroFixed:
		p.name("size")
		p.raw(strconv.Itoa(n.Size))
	default:
		p.name("fields")
		p.raw("[")
		for i := range n.Fields {
			p.field(&n.Fields[i], namespace)
		}
		p.raw("]")
	}
	p.properties(n.properties)
	var aliases []string
	for _, alias := range n.aliases {
		if own, _ := splitAvroName(alias); own == "" && namespace != "" {
			alias = "." + alias
		}
		aliases = append(aliases, relativeAvroName(alias, namespace))
	}
	p.aliases(aliases)
	p.raw("}")
}

func (p *avroPrinter) field(f *AvroField, namespace string) {
	p.out = append(appendComma(p.out), '{')
	p.text("name", f.Name)
	p.name("type")
	p.node(f.Type, namespace)
	p.optional("doc", f.doc)
	p.optional("default", f.defaultValue)
	if f.order != "" && f.order != "ascending" {
		p.text("order", f.order)
	}
	p.aliases(f.aliases)
	p.properties(f.properties)
	p.raw("}")
}
