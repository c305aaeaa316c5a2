package field

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/twmb/avro"

	"github.com/sluicelog/sluice/log/selector"
)

// maxAvroDepth bounds the nesting of a skipped value.
const maxAvroDepth = 1000

// avroPlan follows one path through values of one schema. A position is an index into the payload; every function
// returns a negative one for malformed bytes.
type avroPlan struct {
	root  *avroType
	steps []avroStep
	printer
	former selector.FieldValue
	spare  printer
}

// avroStep remembers the field of the record type that it met last. Only a union can lead to several.
type avroStep struct {
	selector.Step
	record *avroType
	field  avroField // without a type if the record has no such field
}

func newAvroPlan(root *avroType, path *selector.FieldPath) *avroPlan {
	p := &avroPlan{root: root, steps: make([]avroStep, len(path.Steps))}
	for i, s := range path.Steps {
		p.steps[i].Step = s
	}
	return p
}

func (p *avroPlan) read(b []byte) selector.FieldValue {
	t, at := p.root, 0
	for i := 0; ; i++ {
		if t.kind == avroUnion {
			t, at = t.branch(b, at)
		}
		switch {
		case at < 0:
			return malformed
		case i == len(p.steps):
			return p.value(t, b, at)
		}
		if t, at = p.steps[i].descend(t, b, at); t == nil && at >= 0 {
			return missing
		} else if at < 0 {
			return malformed
		}
	}
}

// readBare reads a value of the schema "bytes", which serializers write without a length.
func (p *avroPlan) readBare(b []byte) selector.FieldValue {
	if len(p.steps) > 0 {
		return missing
	}
	p.former = p.read(b)
	v := selector.FieldValue{Kind: selector.Scalar, Type: selector.Bytes, Text: b}
	if p.root.logical == avroDecimal {
		v = p.spare.decimal(b, p.root.scale)
	}
	v.Former = &p.former
	return v
}

// descend returns the type and position of the step's part of a value, or a nil type if there is none.
func (s *avroStep) descend(t *avroType, b []byte, at int) (*avroType, int) {
	switch {
	case t.kind == avroRecord && s.Name != nil:
		if s.record != t {
			s.record, s.field = t, t.fields[string(s.Name)]
		}
		return s.field.typ, skipAll(t.parts[:s.field.partsBefore], b, at, 0)
	case t.kind == avroMap && s.Name != nil:
		return t.entry(b, at, s.Name)
	case t.kind == avroArray && s.Name == nil:
		return t.element(b, at, int64(s.Index))
	}
	return nil, at
}

func (t *avroType) branch(b []byte, at int) (*avroType, int) {
	i, at := avroLong(b, at)
	if at < 0 || i < 0 || i >= int64(len(t.parts)) {
		return nil, -1
	}
	return t.parts[i], at
}

// entry finds the last entry of a map with the key, which is the one that decoders keep.
func (t *avroType) entry(b []byte, at int, want []byte) (found *avroType, where int) {
	for {
		var count int64
		if count, at = avroBlock(b, at); at < 0 {
			return nil, -1
		} else if count == 0 {
			return found, where
		}
		for ; count > 0; count-- {
			var key []byte
			if key, at = avroBytesAt(b, at); at >= 0 && bytes.Equal(key, want) {
				found, where = t.items, at
			}
			if at = t.items.skip(b, at, 0); at < 0 {
				return nil, -1
			}
		}
	}
}

func (t *avroType) element(b []byte, at int, index int64) (*avroType, int) {
	for {
		var count int64
		if count, at = avroBlock(b, at); at < 0 || count == 0 {
			return nil, at
		}
		if at = t.skipItems(b, at, min(count, index), 0); index < count {
			return t.items, at
		}
		index -= count
	}
}

func skipAll(parts []*avroType, b []byte, at, depth int) int {
	for _, part := range parts {
		if at = part.skip(b, at, depth); at < 0 {
			break
		}
	}
	return at
}

func (t *avroType) skip(b []byte, at, depth int) int {
	switch {
	case at < 0 || depth > maxAvroDepth || t.width > len(b)-at:
		return -1
	case t.width != variableWidth:
		return at + t.width
	}
	switch t.kind {
	case avroInteger, avroEnum:
		_, at = avroLong(b, at)
	case avroBytes:
		_, at = avroBytesAt(b, at)
	case avroRecord:
		at = skipAll(t.parts, b, at, depth+1)
	case avroUnion:
		if t, at = t.branch(b, at); at >= 0 {
			at = t.skip(b, at, depth+1)
		}
	default:
		for count := int64(1); count > 0 && at >= 0; {
			count, at = avroBlock(b, at)
			at = t.skipItems(b, at, count, depth+1)
		}
	}
	return at
}

// skipItems skips items of an array or entries of a map.
func (t *avroType) skipItems(b []byte, at int, count int64, depth int) int {
	if width := t.items.width; t.kind == avroArray && width != variableWidth && at >= 0 {
		if width > 0 && count > int64((len(b)-at)/width) {
			return -1
		}
		return at + int(count)*width
	}
	for ; count > 0 && at >= 0; count-- {
		if t.kind == avroMap {
			_, at = avroBytesAt(b, at)
		}
		at = t.items.skip(b, at, depth)
	}
	return at
}

// avroBlock returns the number of items in a block. It ignores the block's size in bytes, as decoders do, so that a
// wrong size cannot show a filter other values than a consumer.
func avroBlock(b []byte, at int) (int64, int) {
	count, at := avroLong(b, at)
	if count == math.MinInt64 {
		return 0, -1
	}
	if count < 0 {
		_, at = avroLong(b, at)
		count = -count
	}
	return count, at
}

func avroLong(b []byte, at int) (int64, int) {
	if at < 0 || at >= len(b) {
		return 0, -1
	}
	if first := b[at]; first < 0x80 {
		return int64(first>>1) ^ -int64(first&1), at + 1
	}
	n, size := binary.Varint(b[at:])
	if size <= 0 {
		return 0, -1
	}
	return n, at + size
}

func avroBytesAt(b []byte, at int) ([]byte, int) {
	n, at := avroLong(b, at)
	if at < 0 || n < 0 || n > int64(len(b)-at) {
		return nil, -1
	}
	return b[at : at+int(n)], at + int(n)
}

func (p *avroPlan) value(t *avroType, b []byte, at int) selector.FieldValue {
	var n int64
	var raw []byte
	switch t.kind {
	case avroNull:
		return missing
	case avroRecord, avroArray, avroMap, avroUnion:
		return composite
	case avroInteger, avroEnum:
		n, at = avroLong(b, at)
	case avroBytes:
		raw, at = avroBytesAt(b, at)
	default:
		if t.width > len(b)-at {
			return malformed
		}
		raw = b[at : at+t.width]
	}
	switch {
	case at < 0, t.kind == avroEnum && (n < 0 || n >= int64(len(t.symbols))):
		return malformed
	case t.kind == avroEnum:
		return scalar(t.symbols[n])
	case t.kind == avroBoolean:
		return p.boolean(raw[0] == 1)
	case t.kind == avroFloat:
		return p.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(raw))), 32)
	case t.kind == avroDouble:
		return p.float(math.Float64frombits(binary.LittleEndian.Uint64(raw)), 64)
	}
	return p.logical(t, n, raw)
}

func (p *avroPlan) logical(t *avroType, n int64, raw []byte) selector.FieldValue {
	const millisPerDay = 24 * 60 * 60 * 1000
	switch {
	case t.logical == avroDate:
		return p.time(int64(int32(n))*millisPerDay, 0)
	case t.logical == avroTimestamp:
		millis := floorDiv(n, t.perMilli)
		return p.time(millis, (n-millis*t.perMilli)*t.unitNanos)
	case t.logical == avroDecimal:
		return p.decimal(raw, t.scale)
	case t.logical == avroUUID:
		return p.uuid(raw)
	case t.logical == avroDuration:
		p.former = scalar(raw)
		return selector.FieldValue{Kind: selector.Scalar, Text: []byte(avro.DurationFromBytes(raw).String()), Former: &p.former}
	case t.kind == avroInteger:
		raw = p.signed(n).Text
	}
	return selector.FieldValue{Kind: selector.Scalar, Type: t.typ, Text: raw}
}
