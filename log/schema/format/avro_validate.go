package format

import (
	"encoding/binary"
	"math"
	"math/bits"
	"unicode/utf8"
)

// Nulls and records take no bytes in Avro, so the size of a payload does not bound the number of its values.
const (
	avroFreeValues    = 1024
	avroValuesPerByte = 32
)

// avroValidator walks a payload without decoding it.
type avroValidator struct {
	data   []byte
	at     int
	values int // the remaining budget
}

func (s *avroSchema) validate(payload []byte) (work int, err error) {
	if s.root.Kind == AvroBytes { // Serializers write the bytes without their length.
		return 1, nil
	}
	budget := avroFreeValues + avroValuesPerByte*len(payload)
	v := avroValidator{data: payload, values: budget}
	failure := v.value(s.root, 0)
	if failure == nil && v.at < len(payload) {
		failure = fieldErrorf("%d bytes follow the end of the value", len(payload)-v.at)
	}
	return budget - v.values, failure.orNil()
}

func truncated(what string) *FieldError {
	return fieldErrorf("the payload ends early or has a malformed %s", what)
}

func (v *avroValidator) value(n *AvroNode, depth int) *FieldError {
	if v.values--; v.values < 0 {
		return fieldErrorf("the payload has more than %d values and %d for each of its bytes", avroFreeValues, avroValuesPerByte)
	}
	ok := true
	switch n.Kind {
	case AvroBoolean:
		ok = v.skip(1) && v.data[v.at-1] <= 1
	case AvroInt:
		_, ok = v.int()
	case AvroLong:
		_, ok = v.long()
	case AvroFloat:
		ok = v.skip(4)
	case AvroDouble:
		ok = v.skip(8)
	case AvroFixed:
		ok = v.skip(int64(n.Size))
	case AvroBytes:
		_, ok = v.bytes()
	case AvroString:
		var b []byte
		if b, ok = v.bytes(); ok && !utf8.Valid(b) {
			return fieldErrorf("the string is not valid UTF-8")
		}
	case AvroEnum:
		var i int64
		if i, ok = v.int(); ok && uint64(i) >= uint64(len(n.Symbols)) {
			return fieldErrorf("enum %s has no symbol at index %d", n.Name, i)
		}
	case AvroUnion:
		var i int64
		if i, ok = v.int(); !ok {
			break
		}
		if uint64(i) >= uint64(len(n.Branches)) {
			return fieldErrorf("the union has no branch at index %d", i)
		}
		return v.value(n.Branches[i], depth)
	case AvroRecord:
		return v.record(n, depth)
	case AvroArray, AvroMap:
		return v.blocks(n, depth)
	}
	if !ok {
		return truncated(n.Kind.String())
	}
	return nil
}

// counts takes a record from the budget, as value would. Its caller can then save the call of value.
func (v *avroValidator) counts(n *AvroNode) bool {
	if n.Kind != AvroRecord || v.values <= 0 {
		return false
	}
	v.values--
	return true
}

// highBits has the bit of each byte that continues a varint, or that is clear in ASCII.
const highBits = 0x8080808080808080

// record passes over the commonest valid fields by reading a word at a time. It leaves all others to value.
func (v *avroValidator) record(n *AvroNode, depth int) *FieldError {
	if depth >= MaxDepth {
		return tooDeep()
	}
	data, at, fields := v.data, v.at, n.Fields
	for i := range fields {
		t := fields[i].Type
		if at+8 <= len(data) {
			word := binary.LittleEndian.Uint64(data[at:])
			switch t.Kind {
			case AvroDouble:
				at += 8
				continue
			case AvroInt, AvroLong:
				if size := bits.TrailingZeros64(^word&highBits)/8 + 1; size <= 4 || size <= 8 && t.Kind == AvroLong {
					at += size
					continue
				}
			case AvroString: // A length below 64 is one even byte without the high bit.
				if size := int(word&0x7f)/2 + 1; word&0x81 == 0 && isASCII(data, at, size) {
					at += size
					continue
				}
			case AvroUnion:
				if b := int(word&0x7f) / 2; word&0x81 == 0 && b < len(t.Branches) && t.Branches[b].Kind == AvroNull && v.values >= 2 {
					at, v.values = at+1, v.values-2
					continue
				}
			}
		}
		var err *FieldError
		if v.at = at; v.counts(t) {
			err = v.record(t, depth+1)
		} else {
			err = v.value(t, depth+1)
		}
		if err != nil {
			return err.in(fields[i].Name)
		}
		at = v.at
	}
	v.at = at
	return nil
}

// isASCII reports whether size bytes at a position are ASCII. It returns false if their last word exceeds data.
func isASCII(data []byte, at, size int) bool {
	for ; at+8 <= len(data); at, size = at+8, size-8 {
		high := binary.LittleEndian.Uint64(data[at:]) & highBits
		if size <= 8 || high != 0 {
			return bits.TrailingZeros64(high)/8 >= size
		}
	}
	return false
}

func (v *avroValidator) blocks(n *AvroNode, depth int) *FieldError {
	if depth >= MaxDepth {
		return tooDeep()
	}
	for index := 0; ; {
		count, ok := v.long()
		size, sized := int64(0), count < 0
		if sized { // A negative count is followed by the size of the block, which readers use to skip it.
			count = -count
			size, ok = v.long()
		}
		if !ok || count < 0 {
			return truncated(n.Kind.String())
		}
		if count == 0 {
			return nil
		}
		start := v.at
		for ; count > 0; count, index = count-1, index+1 {
			if n.Kind == AvroArray && v.counts(n.Items) {
				if err := v.record(n.Items, depth+1); err != nil {
					return err.at(index)
				}
			} else if err := v.item(n, index, depth+1); err != nil {
				return err
			}
		}
		if sized && size != int64(v.at-start) {
			return fieldErrorf("a block declares %d bytes and has %d", size, v.at-start)
		}
	}
}

func (v *avroValidator) item(n *AvroNode, index, depth int) *FieldError {
	if n.Kind == AvroArray {
		if err := v.value(n.Items, depth); err != nil {
			return err.at(index)
		}
		return nil
	}
	key, ok := v.bytes()
	if !ok || !utf8.Valid(key) {
		return truncated("map key")
	}
	if err := v.value(n.Items, depth); err != nil {
		return err.in(string(key))
	}
	return nil
}

func (v *avroValidator) long() (int64, bool) {
	if v.at < len(v.data) && v.data[v.at] < 0x80 {
		b := int64(v.data[v.at])
		v.at++
		return b>>1 ^ -(b & 1), true
	}
	x, n := binary.Varint(v.data[v.at:])
	v.at += max(n, 0)
	return x, n > 0
}

func (v *avroValidator) int() (int64, bool) {
	start := v.at
	x, ok := v.long()
	return x, ok && x >= math.MinInt32 && x <= math.MaxInt32 && v.at-start <= binary.MaxVarintLen32
}

func (v *avroValidator) skip(n int64) bool {
	if uint64(n) > uint64(len(v.data)-v.at) {
		return false
	}
	v.at += int(n)
	return true
}

func (v *avroValidator) bytes() ([]byte, bool) {
	n, ok := v.long()
	start := v.at
	ok = ok && v.skip(n)
	return v.data[start:v.at], ok
}
