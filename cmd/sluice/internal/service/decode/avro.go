package decode

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

type avroCodec struct {
	schema *avro.Schema
	root   *avro.SchemaNode
	// targets maps each reference to the definition of its type.
	targets map[*avro.SchemaNode]*avro.SchemaNode
}

// compileAvro accepts the references in any order.
func compileAvro(text string, references []string) (codec, error) {
	var cache avro.SchemaCache
	named := map[string]*avro.SchemaNode{}
	conversions := avroConversions(func(record string) []avro.SchemaField {
		return cmp.Or(named[record], named["."+record]).Fields
	})
	for {
		schema, err := cache.Parse(text, conversions...)
		if err == nil {
			c := &avroCodec{schema: schema, root: schema.Root(), targets: map[*avro.SchemaNode]*avro.SchemaNode{}}
			c.link(c.root, "", named)
			return c, nil
		}
		before := len(references)
		references = slices.DeleteFunc(references, func(text string) bool {
			_, err := cache.Parse(text, conversions...)
			return err == nil
		})
		if len(references) == before {
			return nil, err
		}
	}
}

func (c *avroCodec) link(n *avro.SchemaNode, namespace string, named map[string]*avro.SchemaNode) {
	fullName := func(namespace, name string) string {
		if strings.Contains(name, ".") {
			return name
		}
		return namespace + "." + name
	}
	switch n.Type {
	case "record", "error", "enum", "fixed":
		name := fullName(n.Namespace, n.Name)
		named[name] = n
		for i := range n.Fields {
			c.link(&n.Fields[i].Type, name[:strings.LastIndex(name, ".")], named)
		}
	case "array":
		c.link(n.Items, namespace, named)
	case "map":
		c.link(n.Values, namespace, named)
	case "union":
		for i := range n.Branches {
			c.link(&n.Branches[i], namespace, named)
		}
	default:
		if c.targets[n] = named[fullName(namespace, n.Type)]; c.targets[n] == nil {
			c.targets[n] = named[fullName("", n.Type)]
		}
	}
}

func (*avroCodec) format() Format { return Avro }

func (c *avroCodec) measure(payload []byte, limit int) (int, error) {
	m := avroMeter{codec: c, rest: payload, limit: limit}
	if m.value(c.root, 0); m.err == nil && len(m.rest) > 0 {
		m.err = fmt.Errorf("%d bytes follow the end of the value", len(m.rest))
	}
	return m.size + len(payload), m.err
}

func (c *avroCodec) toJSON(payload []byte) ([]byte, error) {
	var v any
	if _, err := c.schema.Decode(payload, &v); err != nil {
		return nil, err
	}
	return avroJSON(v)
}

var errAvroMismatch = errors.New("the value does not match the schema")

// avroMeter estimates the decoded size of a payload before the library allocates it. Nulls and field names take no
// bytes in Avro, so the size of the payload does not bound the result.
type avroMeter struct {
	codec *avroCodec
	rest  []byte
	size  int
	limit int
	err   error
}

func (m *avroMeter) value(n *avro.SchemaNode, depth int) {
	const overhead = 32
	if m.size += overhead; m.size > m.limit || depth > maxDepth {
		m.err = errTooLarge
	}
	if m.err != nil {
		return
	}
	switch n.Type {
	case "null":
	case "boolean":
		m.skip(1)
	case "int", "long":
		m.long()
	case "float":
		m.skip(4)
	case "double":
		m.skip(8)
	case "string", "bytes":
		m.bytes(n, m.long())
	case "fixed":
		m.bytes(n, int64(n.Size))
	case "enum":
		if i := m.index(len(n.Symbols)); m.err == nil {
			m.size += len(n.Symbols[i])
		}
	case "union":
		if i := m.index(len(n.Branches)); m.err == nil {
			m.value(&n.Branches[i], depth)
		}
	case "record", "error":
		for i := range n.Fields {
			m.size += len(n.Fields[i].Name) + overhead
			m.value(&n.Fields[i].Type, depth+1)
		}
	case "array", "map":
		m.blocks(n, depth+1)
	default:
		if target := m.codec.targets[n]; target != nil {
			m.value(target, depth)
		} else {
			m.err = fmt.Errorf("type %q is used before it is defined", n.Type)
		}
	}
}

// maxDecimalBytes is the longest decimal that avro.RatFromBytes converts. It returns zero for a longer one.
const maxDecimalBytes = 32 << 10

func (m *avroMeter) bytes(n *avro.SchemaNode, length int64) {
	if m.skip(length); n.LogicalType != "decimal" {
		return
	}
	if m.size += n.Scale; length > maxDecimalBytes {
		m.err = errTooLarge
	}
}

func (m *avroMeter) blocks(n *avro.SchemaNode, depth int) {
	for count := m.long(); count != 0; count = m.long() {
		if count < 0 {
			count = -count
			m.long() // A negative count is followed by the size of the block.
		}
		for ; count > 0 && m.err == nil; count-- {
			if n.Type == "array" {
				m.value(n.Items, depth)
				continue
			}
			m.skip(m.long())
			m.value(n.Values, depth)
		}
	}
}

// long returns zero after an error.
func (m *avroMeter) long() int64 {
	if m.err != nil {
		return 0
	}
	v, n := binary.Varint(m.rest)
	if n <= 0 {
		m.err = errAvroMismatch
		return 0
	}
	m.rest = m.rest[n:]
	return v
}

func (m *avroMeter) index(length int) int64 {
	i := m.long()
	if i < 0 || i >= int64(length) {
		m.err = errAvroMismatch
	}
	return i
}

func (m *avroMeter) skip(n int64) {
	if n < 0 || n > int64(len(m.rest)) {
		m.err = errAvroMismatch
		return
	}
	m.rest = m.rest[n:]
}
