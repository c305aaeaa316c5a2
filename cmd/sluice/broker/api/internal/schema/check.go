package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// The limits of Apache Kafka 4.4.
const (
	maxElements    = 1_000_000 // per array
	maxTags        = 10_000    // per tagged-field section
	maxStringBytes = math.MaxInt16
)

// The weights of the memory estimate, in bytes.
const (
	// elementCost covers a decoded element, the handler's state for it, and its response element.
	elementCost = 512
	// tagCost covers the map that kmsg allocates for unknown tagged fields.
	tagCost = 384
	// stringCost is per byte. A string is copied when decoded, and may be repeated in an error
	// message and in the encoded response.
	stringCost = 4
	// opaqueCost is per byte of a request without a layout.
	opaqueCost = 16
)

var (
	errTruncated = errors.New("unexpected end of request")
	errNull      = errors.New("null is not allowed")
)

// Memory describes what a decoded request needs.
type Memory struct {
	// Cost estimates the bytes of the decoded request and its response, in addition to the frame.
	Cost int64
	// Tagged is true if the request has tagged fields. kmsg leaves those that it does not know in the frame.
	Tagged bool
}

// Check validates a request body, which starts after the header's tagged fields.
// Like Kafka, it ignores bytes after the last field.
//
// A request for an API that Kafka does not define is only estimated, from its length.
func Check(key, version int16, body []byte) (Memory, error) {
	if key < 0 || int(key) >= len(requests) {
		return Memory{Cost: int64(len(body)) * opaqueCost}, nil
	}
	layout := &requests[key]
	if !layout.valid.contains(version) {
		return Memory{}, fmt.Errorf("no schema for API key %d version %d", key, version)
	}
	s := scanner{rest: body, version: version, flexible: layout.flexible.contains(version)}
	if err := s.structure(layout.fields); err != nil {
		return Memory{}, err
	}
	return Memory{Cost: s.cost, Tagged: s.tagged}, nil
}

// scanner consumes an encoded request.
type scanner struct {
	rest     []byte
	version  int16
	flexible bool
	cost     int64
	tagged   bool
}

func (s *scanner) structure(fields []field) error {
	for i := range fields {
		if f := &fields[i]; !f.tagged && f.present.contains(s.version) {
			if err := s.field(f); err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
		}
	}
	if !s.flexible {
		return nil
	}
	return s.tags(fields)
}

func (s *scanner) field(f *field) error {
	nullable := f.nullable.contains(s.version)
	if !f.array {
		return s.value(f, nullable)
	}
	count, err := s.length(4, nullable)
	if err != nil {
		return err
	}
	if count > maxElements {
		return fmt.Errorf("array of %d elements exceeds the limit of %d", count, maxElements)
	}
	s.cost += count * elementCost
	for range count - s.skipFixed(f, count) {
		if err := s.value(f, false); err != nil {
			return err
		}
	}
	return nil
}

// skipFixed consumes an array's leading elements that have a fixed size and no tagged fields, and returns their number.
func (s *scanner) skipFixed(f *field, count int64) (skipped int64) {
	if count < 2 {
		return 0
	}
	size := f.fixedSize(s.version)
	if size == 0 {
		return 0
	}

	endsInTags := s.flexible && f.kind == structKind
	if endsInTags {
		size++
	}

	rest := s.rest
	for skipped < count && len(rest) >= size && (!endsInTags || rest[size-1] == 0) {
		rest = rest[size:]
		skipped++
	}
	s.rest = rest
	return skipped
}

// value consumes a field that is not an array, or one element of an array.
func (s *scanner) value(f *field, nullable bool) (err error) {
	size := int64(f.size)
	switch f.kind {
	case structKind:
		if nullable {
			// As in kmsg, only -1 is null: both must agree on where the next field starts.
			if marker, err := s.take(1); err != nil || int8(marker[0]) == -1 {
				return err
			}
		}
		return s.structure(f.fields)
	case stringKind:
		if size, err = s.length(2, nullable); size > maxStringBytes {
			return fmt.Errorf("string of %d bytes exceeds the limit of %d", size, maxStringBytes)
		}
		s.cost += size * stringCost
	case bytesKind:
		size, err = s.length(4, nullable) // kmsg aliases the frame, so the bytes cost nothing
	case fixedKind:
	}
	if err == nil {
		_, err = s.take(size)
	}
	return err
}

func (s *scanner) tags(fields []field) error {
	count, err := s.uvarint()
	if err != nil {
		return err
	}
	if count > maxTags {
		return fmt.Errorf("%d tagged fields exceed the limit of %d", count, maxTags)
	}
	s.cost += int64(count) * tagCost
	s.tagged = s.tagged || count > 0
	for range count {
		if err := s.taggedField(fields); err != nil {
			return err
		}
	}
	return nil
}

// taggedField consumes one tagged field, and validates its contents if the tag is known.
func (s *scanner) taggedField(fields []field) error {
	tag, err := s.uvarint()
	if err != nil {
		return err
	}
	size, err := s.uvarint()
	if err != nil {
		return err
	}
	contents, err := s.take(int64(size))
	if err != nil {
		return err
	}
	for i := range fields {
		f := &fields[i]
		if !f.tagged || f.tag != tag {
			continue
		}
		// kmsg encodes and decodes a known tag even in versions before the one that introduced it.
		after, version := s.rest, s.version
		s.rest, s.version = contents, max(version, f.present.from)
		if err := s.field(f); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		s.rest, s.version = after, version
	}
	return nil
}

// length consumes a length prefix, which is width bytes long in a version that is not flexible.
// It returns 0 for a permitted null.
func (s *scanner) length(width int64, nullable bool) (int64, error) {
	n, err := s.signedLength(width)
	if err == nil && n < 0 && !nullable {
		err = errNull
	}
	return max(n, 0), err
}

func (s *scanner) signedLength(width int64) (int64, error) {
	if s.flexible {
		n, err := s.uvarint()
		return int64(int32(n) - 1), err // wraps around as in Kafka and kmsg
	}
	b, err := s.take(width)
	switch {
	case err != nil:
		return 0, err
	case width == 2:
		return int64(int16(binary.BigEndian.Uint16(b))), nil
	default:
		return int64(int32(binary.BigEndian.Uint32(b))), nil
	}
}

func (s *scanner) uvarint() (uint32, error) {
	v, n := binary.Uvarint(s.rest)
	if n == 0 {
		return 0, errTruncated
	}
	if n < 0 || n > binary.MaxVarintLen32 || v > math.MaxUint32 {
		return 0, errors.New("varint exceeds 32 bits")
	}
	s.rest = s.rest[n:]
	return uint32(v), nil
}

func (s *scanner) take(n int64) ([]byte, error) {
	if n > int64(len(s.rest)) {
		return nil, errTruncated
	}
	b := s.rest[:n]
	s.rest = s.rest[n:]
	return b, nil
}

// requests is indexed by API key.
var requests = append(lowRequests[:], highRequests[len(lowRequests):]...)
