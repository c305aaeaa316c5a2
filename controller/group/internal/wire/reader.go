package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// errShort is what the decoders give for bytes that end early or announce more than there is.
var errShort = errors.New("unexpected end of data")

// Reader decodes the primitive types of Kafka's records: big endian, strings and bytes with a
// length before them, which is an unsigned varint of length+1 in a flexible version (KIP-482). The
// first error sticks, and then everything reads as zero.
type Reader struct {
	b        []byte
	Flexible bool
	err      error
}

// NewReader returns a reader of a non-flexible encoding.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// NewFlexibleReader returns a reader of a flexible encoding, such as the value of a tagged field.
func NewFlexibleReader(b []byte) *Reader { return &Reader{b: b, Flexible: true} }

// ReadValue returns a reader positioned after the version of a flexible record value. Any version but 0 is an error.
func ReadValue(b []byte) *Reader {
	r := NewFlexibleReader(b)
	if version := r.Int16(); version != 0 {
		r.Fail(UnknownVersionError{"value", version})
	}
	return r
}

// UnknownVersionError reports a key or value that a newer release wrote.
type UnknownVersionError struct {
	What    string
	Version int16
}

// Error implements error.
func (u UnknownVersionError) Error() string {
	return fmt.Sprintf("%s of unknown version %d", u.What, u.Version)
}

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Fail records err unless an error is already recorded.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *Reader) take(n int) []byte {
	if r.err != nil || n < 0 || n > len(r.b) {
		if r.err == nil {
			r.err = errShort
		}
		return nil
	}
	out := r.b[:n:n]
	r.b = r.b[n:]
	return out
}

// Int16 reads an int16.
func (r *Reader) Int16() int16 {
	if b := r.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

// Int32 reads an int32.
func (r *Reader) Int32() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Int64 reads an int64.
func (r *Reader) Int64() int64 {
	if b := r.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Uvarint reads an unsigned varint of at most 31 bits.
func (r *Reader) Uvarint() int {
	if r.err != nil {
		return 0
	}
	v, n := binary.Uvarint(r.b)
	if n <= 0 || v > math.MaxInt32 {
		r.err = errShort
		return 0
	}
	r.b = r.b[n:]
	return int(v)
}

// length reads the length before a string (wide false), or before bytes or an array; -1 is null.
func (r *Reader) length(wide bool) int {
	switch {
	case r.Flexible:
		return r.Uvarint() - 1
	case wide:
		return int(r.Int32())
	default:
		return int(r.Int16())
	}
}

// NullableString gives ok = false for null.
func (r *Reader) NullableString() (s string, ok bool) {
	n := r.length(false)
	if n == -1 {
		return "", false
	}
	return string(r.take(n)), true
}

// String reads a string; null is an error, as it is to Kafka.
func (r *Reader) String() string {
	s, ok := r.NullableString()
	if !ok && r.err == nil {
		r.err = errors.New("a string that may not be null is null")
	}
	return s
}

// Bytes copies a byte field; null reads as empty.
func (r *Reader) Bytes() []byte {
	n := r.length(true)
	if n <= 0 {
		return nil
	}
	b := r.take(n)
	if b == nil {
		return nil
	}
	return append([]byte(nil), b...)
}

// Array reads the length of an array whose elements take at least minSize bytes each, so that
// nothing is allocated that the bytes do not prove.
func (r *Reader) Array(minSize int) int {
	n := r.length(true)
	if r.err != nil || n <= 0 {
		return 0
	}
	if n > len(r.b)/minSize {
		r.err = errShort
		return 0
	}
	return n
}

// Tags steps over a tag section; fn gets each known or unknown tag.
func (r *Reader) Tags(fn func(tag int, value []byte)) {
	if !r.Flexible {
		return
	}
	for n := r.Uvarint(); n > 0 && r.err == nil; n-- {
		tag := r.Uvarint()
		value := r.take(r.Uvarint())
		if r.err == nil && fn != nil {
			fn(tag, value)
		}
	}
}

// End gives the error of the reading, or one for bytes left over.
func (r *Reader) End(what string) error {
	if r.err == nil && len(r.b) > 0 {
		r.err = fmt.Errorf("%d bytes after the end", len(r.b))
	}
	if r.err != nil {
		return fmt.Errorf("%s: %w", what, r.err)
	}
	return nil
}

// Int8 reads an int8.
func (r *Reader) Int8() int8 {
	if b := r.take(1); b != nil {
		return int8(b[0])
	}
	return 0
}

// UUID reads a UUID.
func (r *Reader) UUID() (id [16]byte) {
	copy(id[:], r.take(len(id)))
	return id
}

// OptionalString reads a nullable string. Null reads as empty.
func (r *Reader) OptionalString() string {
	s, _ := r.NullableString()
	return s
}

// Strings reads an array of strings.
func (r *Reader) Strings() []string { return ReadArray(r, r.String) }

// Int32s reads an array of int32.
func (r *Reader) Int32s() []int32 { return ReadArray(r, r.Int32) }

// ReadArray calls element for each element of an array. It returns nil for a null or empty array.
func ReadArray[T any](r *Reader, element func() T) []T {
	var all []T
	for n := r.Array(1); n > 0 && r.err == nil; n-- {
		all = append(all, element())
	}
	return all
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.b) }
