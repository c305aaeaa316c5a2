package wire

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
)

// errShort is what the decoders give for bytes that end early or announce more than there is.
var errShort = errors.New("unexpected end of data")

// Reader decodes the primitive types of Kafka's records. It adds the choice of the flexible encoding (KIP-482) to
// kbin, and rejects the null and negative lengths that kbin tolerates. After an error everything reads as zero.
type Reader struct {
	kbin.Reader
	Flexible bool
	err      error
}

// NewReader returns a reader of a non-flexible encoding.
func NewReader(b []byte) *Reader { return &Reader{Reader: kbin.Reader{Src: b}} }

// NewFlexibleReader returns a reader of a flexible encoding, such as the value of a tagged field.
func NewFlexibleReader(b []byte) *Reader { return &Reader{Reader: kbin.Reader{Src: b}, Flexible: true} }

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
func (r *Reader) Err() error {
	if r.err == nil && !r.Ok() {
		return errShort
	}
	return r.err
}

// Fail records err, unless it is nil or an error is already recorded.
func (r *Reader) Fail(err error) {
	if err != nil && r.Err() == nil {
		r.err, r.Src = err, nil
	}
}

// Uvarint reads an unsigned varint of at most 31 bits.
func (r *Reader) Uvarint() int {
	v := r.Reader.Uvarint()
	if v > math.MaxInt32 {
		r.Fail(errShort)
		return 0
	}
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
	return string(r.Span(n)), true
}

// String reads a string; null is an error, as it is to Kafka.
func (r *Reader) String() string {
	s, ok := r.NullableString()
	if !ok {
		r.Fail(errors.New("a string that may not be null is null"))
	}
	return s
}

// Bytes copies a byte field; null reads as empty.
func (r *Reader) Bytes() []byte {
	n := r.length(true)
	if n <= 0 {
		return nil
	}
	return append([]byte(nil), r.Span(n)...)
}

// Array reads the length of an array whose elements take at least minSize bytes each, so that
// nothing is allocated that the bytes do not prove.
func (r *Reader) Array(minSize int) int {
	n := r.length(true)
	if n <= 0 {
		return 0
	}
	if n > len(r.Src)/minSize {
		r.Fail(errShort)
		return 0
	}
	return n
}

// Tags steps over a tag section; fn gets each known or unknown tag.
func (r *Reader) Tags(fn func(tag int, value []byte)) {
	if !r.Flexible {
		return
	}
	for n := r.Uvarint(); n > 0 && r.Err() == nil; n-- {
		tag := r.Uvarint()
		value := r.Span(r.Uvarint())
		if r.Err() == nil && fn != nil {
			fn(tag, value)
		}
	}
}

// End gives the error of the reading, or one for bytes left over.
func (r *Reader) End(what string) error {
	if len(r.Src) > 0 {
		r.Fail(fmt.Errorf("%d bytes after the end", len(r.Src)))
	}
	if err := r.Err(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// UUID reads a UUID.
func (r *Reader) UUID() [16]byte { return r.Uuid() }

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
	for n := r.Array(1); n > 0 && r.Err() == nil; n-- {
		all = append(all, element())
	}
	return all
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.Src) }
