package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// The record headers that can hold a schema ID. The last one with the name counts.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

const (
	magicID   = 0
	magicGUID = 1
	idBytes   = 4
)

// The errors of framing. They are values, so that rejecting a record allocates nothing.
var (
	ErrUnframed = errors.New("the value does not start with a schema ID (byte 0 and an ID, or byte 1 and a GUID): use a schema registry serializer")
	ErrHeader   = errors.New("the schema ID header holds neither byte 0 and an ID nor byte 1 and a GUID")
	ErrIndexes  = errors.New("the Protobuf message indexes after the schema ID are missing or malformed")
)

// GUID is the globally unique identifier of a schema.
type GUID [16]byte

// String formats the GUID as a UUID.
func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// Frame is a key or value, split into its schema ID and the rest. It points into the parsed bytes.
type Frame struct {
	// ID is positive, or zero if the frame has a GUID.
	ID   int32
	GUID GUID
	// Body is the payload of Avro and JSON. For Protobuf, call Frame.Protobuf.
	Body []byte

	inHeader      bool
	headerIndexes []byte
}

// ParseFrame splits a key or value without allocating. header is the value of the record's last KeyHeader or
// ValueHeader, or nil if there is none. With a header, data has no prefix.
func ParseFrame(data, header []byte) (Frame, error) {
	if header == nil {
		if f, ok := parsePrefix(data); ok {
			return f, nil
		}
		return Frame{}, ErrUnframed
	}
	f, ok := parsePrefix(header)
	if !ok {
		return Frame{}, ErrHeader
	}
	f.inHeader, f.headerIndexes, f.Body = true, f.Body, data
	return f, nil
}

func parsePrefix(b []byte) (f Frame, ok bool) {
	switch {
	case len(b) > idBytes && b[0] == magicID:
		f.ID, f.Body = int32(binary.BigEndian.Uint32(b[1:])), b[1+idBytes:]
		return f, f.ID > 0
	case len(b) > len(f.GUID) && b[0] == magicGUID:
		f.GUID, f.Body = GUID(b[1:]), b[1+len(f.GUID):]
		return f, true
	}
	return f, false
}

// Protobuf returns the message indexes and the payload of a frame whose schema is Protobuf.
func (f Frame) Protobuf() (Indexes, []byte, error) {
	switch {
	case !f.inHeader:
		return ParseIndexes(f.Body)
	case len(f.headerIndexes) == 0:
		return nil, f.Body, nil
	}
	indexes, _, err := ParseIndexes(f.headerIndexes)
	return indexes, f.Body, err
}

// Indexes selects a message of a Protobuf file: a top-level message, then one nested in it, and so on. It holds
// zigzag varints without their count. Empty indexes select the first message.
type Indexes []byte

// ParseIndexes splits the message indexes from the start of b, without allocating.
func ParseIndexes(b []byte) (Indexes, []byte, error) {
	count, start := binary.Varint(b)
	if start <= 0 || count < 0 || count > MaxDepth {
		return nil, nil, ErrIndexes
	}
	end := start
	for range count {
		i, n := binary.Varint(b[end:])
		if n <= 0 || i < 0 || i > MaxSchemaBytes {
			return nil, nil, ErrIndexes
		}
		end += n
	}
	return b[start:end], b[end:], nil
}

// All yields at least one index.
func (x Indexes) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := x; ; {
			i, n := binary.Varint(rest)
			if !yield(int(i)) || n <= 0 || n == len(rest) {
				return
			}
			rest = rest[n:]
		}
	}
}

// AppendID appends byte 0 and a schema ID.
func AppendID(dst []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, magicID), uint32(id))
}

// AppendGUID appends byte 1 and a GUID.
func AppendGUID(dst []byte, g GUID) []byte { return append(append(dst, magicGUID), g[:]...) }

// AppendIndexes appends Protobuf message indexes. The first message has the short form, a single zero.
func AppendIndexes(dst []byte, indexes []int) []byte {
	if slices.Equal(indexes, []int{0}) {
		indexes = nil
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, i := range indexes {
		dst = binary.AppendVarint(dst, int64(i))
	}
	return dst
}
