package decode

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/log/schema/format"
)

type avroCodec struct{ root *format.AvroNode }

func (avroCodec) format() Format { return Avro }

// standard adds the length that serializers leave out for the schema "bytes".
func (c avroCodec) standard(payload []byte) []byte {
	if c.root.Kind == format.AvroBytes {
		return append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	return payload
}

func (c avroCodec) measure(payload []byte, limit int) (int, error) {
	p := avroPrinter{rest: c.standard(payload), limit: limit}
	if p.value(c.root, 0); p.err == nil && len(p.rest) > 0 {
		p.err = fmt.Errorf("%d bytes follow the end of the value", len(p.rest))
	}
	return p.size + len(payload), p.err
}

func (c avroCodec) toJSON(payload []byte) ([]byte, error) {
	p := avroPrinter{rest: c.standard(payload), limit: maxDecodedBytes}
	p.enc = json.NewEncoder(&p.out)
	p.enc.SetEscapeHTML(false)
	p.value(c.root, 0)
	return p.out.Bytes(), p.err
}

var errAvroMismatch = errors.New("the value does not match the schema")

// The largest decimal that AvroNode.Shown converts.
const (
	maxDecimalBytes = 32 << 10
	maxDecimalScale = 1 << 16
)

// avroPrinter writes a payload as JSON, and estimates the memory for that. Nulls and field names take no bytes in Avro,
// so the size of the payload does not bound the result.
type avroPrinter struct {
	rest        []byte
	size, limit int
	err         error // the first one; reads then return zeros
	out         bytes.Buffer
	enc         *json.Encoder // writes to out; nil if the printer only measures
}

func (p *avroPrinter) value(n *format.AvroNode, depth int) {
	const overhead = 32
	if p.size += overhead + n.Scale; p.err == nil && (p.size > p.limit || depth > maxDepth) {
		p.err = errTooLarge
	}
	if p.err != nil {
		return
	}
	switch n.Kind {
	case format.AvroUnion:
		if i := p.index(len(n.Branches)); p.err == nil {
			p.value(n.Branches[i], depth)
		}
	case format.AvroRecord:
		p.write("{")
		for i := 0; i < len(n.Fields) && p.err == nil; i++ {
			p.size += len(n.Fields[i].Name) + overhead
			p.name(i, n.Fields[i].Name)
			p.value(n.Fields[i].Type, depth+1)
		}
		p.write("}")
	case format.AvroArray:
		p.write("[")
		p.blocks(func(i int) {
			p.write(","[:min(i, 1)])
			p.value(n.Items, depth+1)
		})
		p.write("]")
	case format.AvroMap:
		p.entries(n.Items, depth+1)
	default:
		if number, raw := p.scalar(n); p.enc != nil && p.err == nil {
			p.encode(n.Shown(number, raw))
		}
	}
}

func (p *avroPrinter) scalar(n *format.AvroNode) (number int64, raw []byte) {
	switch n.Kind {
	case format.AvroInt, format.AvroLong:
		if number = p.long(); n.Kind == format.AvroInt && number != int64(int32(number)) {
			p.err = errAvroMismatch
		}
	case format.AvroEnum:
		if number = p.index(len(n.Symbols)); p.err == nil {
			p.size += len(n.Symbols[number])
		}
	case format.AvroString, format.AvroBytes:
		raw = p.take(p.long())
	case format.AvroBoolean:
		raw = p.take(1)
	case format.AvroFloat:
		raw = p.take(4)
	case format.AvroDouble:
		raw = p.take(8)
	default:
		raw = p.take(int64(n.Size))
	}
	if n.Logical == "decimal" && (len(raw) > maxDecimalBytes || n.Scale > maxDecimalScale) {
		p.err = errTooLarge
	}
	return number, raw
}

// entries prints a map in the order of its keys. The last entry with a key counts.
func (p *avroPrinter) entries(values *format.AvroNode, depth int) {
	texts := map[string]string{}
	p.blocks(func(int) {
		key, start := p.take(p.long()), p.out.Len()
		if p.value(values, depth); p.enc != nil {
			texts[string(key)] = string(p.out.Bytes()[start:])
			p.out.Truncate(start)
		}
	})
	p.write("{")
	for i, key := range slices.Sorted(maps.Keys(texts)) {
		p.name(i, key)
		p.write(texts[key])
	}
	p.write("}")
}

func (p *avroPrinter) blocks(item func(index int)) {
	for i, count := 0, p.long(); count != 0; count = p.long() {
		if count < 0 {
			count = -count
			p.long() // A negative count is followed by the size of the block.
		}
		for ; count != 0 && p.err == nil; i, count = i+1, count-1 {
			item(i)
		}
	}
}

func (p *avroPrinter) write(text string) {
	if p.enc != nil {
		p.out.WriteString(text)
	}
}

// name starts member i of an object.
func (p *avroPrinter) name(i int, name string) {
	if p.enc != nil && p.err == nil {
		p.write(","[:min(i, 1)])
		p.encode(name)
		p.write(":")
	}
}

func (p *avroPrinter) encode(v any) {
	if p.err = p.enc.Encode(v); p.err == nil {
		p.out.Truncate(p.out.Len() - 1) // The encoder adds a newline.
	}
}

func (p *avroPrinter) long() int64 {
	v, n := binary.Varint(p.rest)
	if p.require(n > 0) {
		p.rest = p.rest[n:]
		return v
	}
	return 0
}

func (p *avroPrinter) index(length int) int64 {
	i := p.long()
	p.require(i >= 0 && i < int64(length))
	return i
}

func (p *avroPrinter) take(n int64) (b []byte) {
	if p.require(n >= 0 && n <= int64(len(p.rest))) {
		b, p.rest = p.rest[:n], p.rest[n:]
	}
	return b
}

// require reports whether the payload matches the schema so far.
func (p *avroPrinter) require(ok bool) bool {
	if !ok && p.err == nil {
		p.err = errAvroMismatch
	}
	return p.err == nil
}
