package wire

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
)

// MaxString is the longest string of Kafka's records, in bytes.
const MaxString = math.MaxInt16

// Writer appends primitive types to B. The zero value writes the non-flexible encoding.
type Writer struct {
	B        []byte
	Flexible bool
}

// Key returns a record key that consists of a record type and strings.
func Key(recordType int16, parts ...string) []byte {
	var w Writer
	w.Int16(recordType)
	for _, s := range parts {
		w.String(s)
	}
	return w.B
}

// NewValue starts a flexible record value of version 0.
func NewValue() *Writer { return &Writer{B: make([]byte, 2, 64), Flexible: true} }

// Int8 writes an int8.
func (w *Writer) Int8(v int8) { w.B = append(w.B, byte(v)) }

// Int16 writes an int16.
func (w *Writer) Int16(v int16) { w.B = kbin.AppendInt16(w.B, v) }

// Int32 writes an int32.
func (w *Writer) Int32(v int32) { w.B = kbin.AppendInt32(w.B, v) }

// Int64 writes an int64.
func (w *Writer) Int64(v int64) { w.B = kbin.AppendInt64(w.B, v) }

// Uvarint writes an unsigned varint.
func (w *Writer) Uvarint(v int) { w.B = kbin.AppendUvarint(w.B, uint32(v)) }

// UUID writes a UUID.
func (w *Writer) UUID(id [16]byte) { w.B = append(w.B, id[:]...) }

// Array writes the length of an array; -1 is null.
func (w *Writer) Array(n int) {
	if w.Flexible {
		w.Uvarint(n + 1)
		return
	}
	w.Int32(int32(n))
}

func (w *Writer) stringLength(n int) {
	switch {
	case w.Flexible:
		w.Uvarint(n + 1)
	case n > MaxString:
		panic(fmt.Sprintf("string of %d bytes in a record, the limit is %d", n, MaxString))
	default:
		w.Int16(int16(n))
	}
}

// String writes a string. The non-flexible encoding panics above MaxString, so callers validate requests first.
func (w *Writer) String(s string) {
	w.stringLength(len(s))
	w.B = append(w.B, s...)
}

// OptionalString writes a nullable string, with null for an empty one.
func (w *Writer) OptionalString(s string) {
	if s == "" {
		w.stringLength(-1)
		return
	}
	w.String(s)
}

// Bytes writes a byte field.
func (w *Writer) Bytes(b []byte) {
	w.Array(len(b))
	w.B = append(w.B, b...)
}

// Strings writes an array of strings.
func (w *Writer) Strings(all []string) { WriteArray(w, all, w.String) }

// Int32s writes an array of int32.
func (w *Writer) Int32s(all []int32) { WriteArray(w, all, w.Int32) }

// WriteArray writes the length of all and calls element for each element.
func WriteArray[T any](w *Writer, all []T, element func(T)) {
	w.Array(len(all))
	for _, v := range all {
		element(v)
	}
}

// Tags ends a flexible structure. The function at index i writes tag i; nil omits the tag.
func (w *Writer) Tags(fields ...func(*Writer)) {
	present := 0
	for _, write := range fields {
		if write != nil {
			present++
		}
	}
	w.Uvarint(present)
	for tag, write := range fields {
		if write == nil {
			continue
		}
		field := Writer{Flexible: true}
		write(&field)
		w.Uvarint(tag)
		w.Uvarint(len(field.B))
		w.B = append(w.B, field.B...)
	}
}

// Nullable returns nil for an empty string, and otherwise a pointer to s.
func Nullable(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Deref returns the empty string for nil, and otherwise *s.
func Deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
