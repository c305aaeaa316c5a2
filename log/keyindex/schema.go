package keyindex

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// The prefixes of fields that are read with the record's schema.
const (
	valuePath = "field:"
	keyPath   = "key_field:"
)

// InKeySchema reports whether f is a path into keys that have a schema.
func (f Field) InKeySchema() bool { return strings.HasPrefix(string(f), keyPath) }

// InValueSchema reports whether f is a path into values that have a schema.
func (f Field) InValueSchema() bool { return strings.HasPrefix(string(f), valuePath) }

// NeedsSchema reports whether f is read with the record's schema.
func (f Field) NeedsSchema() bool { return f.InValueSchema() || f.InKeySchema() }

func (f Field) path() (*selector.FieldPath, error) {
	_, text, _ := strings.Cut(string(f), ":")
	if len(f) > maxNames || strings.ContainsAny(text, ",\x00") {
		return nil, fmt.Errorf("%.80q is longer than %d bytes, or contains a comma or a zero byte", f, maxNames)
	}
	p, err := selector.ParseFieldPath(text, f.InKeySchema())
	if err != nil {
		return nil, fmt.Errorf("%q: %w", f, err)
	}
	return p, nil
}

// reader panics unless ParseField accepts f.
func (f Field) reader(schemas selector.Schemas) selector.FieldReader {
	p, err := f.path()
	if err != nil {
		panic("keyindex: " + err.Error())
	}
	return p.Reader(schemas)
}

// Test returns a function like Has that also reads schema fields. Its errors wrap selector.ErrUnknownSchema, and it
// is not safe for concurrent use.
func (f Field) Test(value []byte, schemas selector.Schemas) func(*batch.Record) (bool, error) {
	if !f.NeedsSchema() {
		return func(r *batch.Record) (bool, error) { return f.Has(r, value), nil }
	}
	reader, literal := f.reader(schemas), selector.NewLiteral(value)
	return func(r *batch.Record) (bool, error) {
		v, err := reader.Read(r)
		return literal.Equal(v), err
	}
}

// Hashes returns the hashes of all records that Test accepts.
func (f Field) Hashes(value []byte) (hashes []uint32) {
	if !f.NeedsSchema() {
		return []uint32{f.Hash(value)}
	}
	for _, text := range selector.NewLiteral(value).IndexTexts() {
		hashes = append(hashes, f.Hash(text))
	}
	slices.Sort(hashes)
	return slices.Compact(hashes)
}

// schemaRevision counts the changes to the hashes of schema fields. A revision only adds hashes.
const schemaRevision = 1

// Outdated reports whether the file lacks some hashes of one of the fields, and should be rebuilt.
func (f *File) Outdated(fields ...Field) bool {
	return f.revision < schemaRevision && slices.ContainsFunc(fields, Field.NeedsSchema)
}

// hashPath gives all spellings of a number one hash, because a filter takes them as equal.
func hashPath(seed uint64, text []byte) uint32 {
	if n, ok := selector.IndexNumber(text); ok {
		var bits [8]byte
		binary.BigEndian.PutUint64(bits[:], math.Float64bits(n))
		return hash(seed, bits[:])
	}
	return hash(seed, text)
}

type pathHash struct {
	reader selector.FieldReader
	seed   uint64
}

// AppendAll is like Append, and includes schema fields. Its errors wrap selector.ErrUnknownSchema; the batch must then
// be added as unread.
func (h *Hasher) AppendAll(dst []uint32, r *batch.Record) ([]uint32, error) {
	for _, p := range h.paths {
		v, err := p.reader.Read(r)
		if err != nil {
			return dst, err
		}
		if v.Kind >= selector.Scalar {
			dst = append(dst, hashPath(p.seed, v.Text))
		}
		if v.Former != nil && v.Former.Kind >= selector.Scalar {
			dst = append(dst, hashPath(p.seed, v.Former.Text))
		}
		if v.Type == selector.Number {
			if h.spelling = selector.IndexSpelling(h.spelling[:0], v.Text); !bytes.Equal(h.spelling, v.Text) {
				dst = append(dst, hashPath(p.seed, h.spelling))
			}
		}
	}
	return h.Append(dst, r), nil
}

// HasUnread reports whether the file lists batches that are found under every hash (KI3).
func (f *File) HasUnread() bool { return f.unread > 0 }
