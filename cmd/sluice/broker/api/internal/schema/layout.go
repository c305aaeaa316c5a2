package schema

import "math"

// kind is the encoding of a field or of an array's elements.
type kind uint8

const (
	fixedKind kind = iota
	stringKind
	bytesKind
	structKind
)

// versions is the half-open range [from, until). The zero value is empty.
type versions struct{ from, until int16 }

// unbounded is the end of a range that includes all later versions.
const unbounded = math.MaxInt16

func (v versions) contains(version int16) bool { return version >= v.from && version < v.until }

// field is the layout of one field of a request.
type field struct {
	name     string
	kind     kind
	size     int // of a fixedKind value
	array    bool
	present  versions
	nullable versions
	tagged   bool
	tag      uint32
	fields   []field // of a structKind value
}

// fixedSize returns the size of a value without its tagged fields, or 0 if that varies.
func (f *field) fixedSize(version int16) (size int) {
	if f.kind == fixedKind {
		return f.size
	}

	for i := range f.fields {
		switch member := &f.fields[i]; {
		case member.tagged || !member.present.contains(version):
		case member.kind != fixedKind || member.array:
			return 0
		default:
			size += member.size
		}
	}
	return size
}

// request is the layout of a request body in all its versions.
type request struct {
	valid    versions
	flexible versions
	fields   []field
}
